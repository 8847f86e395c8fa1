import type { Machine } from "../../api/types";
import { UsageBar } from "../../components/analysis/parts";
import { USAGES, type Usage } from "./order";
import "../../styles/machines.css";

/** A machine's CPU, memory or disk usage. The bar has a colour only while a fault says that the usage is too high. */
export function UsageMeter({ machine, usage }: { machine: Machine; usage: Usage }) {
  const { metric } = USAGES[usage];
  const value = machine[metric];
  if (typeof value !== "number") {
    return (
      <span className="usage-meter muted" title="Not measured">
        –
      </span>
    );
  }
  const worst = machine.faults.find(({ code }) => code.split(":")[0] === metric);
  return (
    <span className="usage-meter">
      <UsageBar percent={value} level={worst && (worst.severity === "critical" ? "CRITICAL" : "WARNING")} />
      <span>{Math.round(value)} %</span>
    </span>
  );
}
