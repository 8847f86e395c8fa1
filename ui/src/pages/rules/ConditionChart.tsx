import { useMemo } from "react";
import type { TimeRange } from "../../api/promql";
import { QueryWarnings, ResultChart, type Results } from "../../components/Result";
import { fitPeriod } from "../resource/periods";
import type { Condition } from "./history";

interface Props {
  title: string;
  condition: Condition;
  firing: TimeRange[];
  severity?: string;
}

/** A rule's values with its threshold, and the periods in which it fired. */
export function ConditionChart({ title, condition: { values, threshold }, firing, severity }: Props) {
  const results = useMemo((): Results => {
    const starts = values.series.flatMap(({ points: [first] }) => (first ? first[0] * 1000 : []));
    const fitted = { ...values, period: fitPeriod(values.period, starts) };
    return typeof threshold === "object" ? [fitted, { ...threshold, legend: "threshold" }] : [fitted];
  }, [values, threshold]);
  const overlay = useMemo(() => ({ firing }), [firing]);
  const level = typeof threshold === "number" ? threshold : undefined;
  const limits = severity === "critical" ? { CRITICAL: level } : { WARNING: level };
  return (
    <>
      <ResultChart title={title} results={results} limits={limits} overlay={overlay} height={200} canZoom={false} />
      <QueryWarnings results={results} />
    </>
  );
}
