import { useMemo, useState } from "react";
import { get } from "../../api/client";
import type { Period } from "../../api/promql";
import { useRights } from "../../api/session";
import type { Resource, Threshold } from "../../api/types";
import { useAsk } from "../../api/useAsk";
import { address, part } from "../../base/address";
import { duration, millis, percent, unitOf } from "../../base/words";
import { Chart } from "../../parts/Chart";
import { inWords } from "../../parts/health";
import { Answer, Card } from "../../parts/layout";
import type { Line } from "../../parts/lines";
import { useTime } from "../../parts/period";
import { Axis, Strip, useTimeline } from "../../parts/Strip";
import { ThresholdDialog } from "./ThresholdDialog";

/** Number of charts shown until the user expands the list. */
const FIRST = 6;
const MAIN = /^((cpu|memory|disk)_usage_percent|network_io_bytes_per_sec|load1|duration_ms)$/;

interface Measured {
  series: Record<string, [number, number][]>;
  period: Period;
  step: number;
}

function Metric({ name, resource, measured }: { name: string; resource: Resource; measured: Measured }) {
  const [time, { mayChange }, [isOpen, setOpen]] = [useTime(), useRights(), useState(false)];
  // An unchanged value is stored only every three minutes, so shorter intervals are not gaps.
  const reach = Math.max(200, (3 * (millis(resource.interval) ?? 0)) / 1000, 1.5 * measured.step);
  const lines: Line[] = useMemo(() => [{ name, points: measured.series[name] ?? [], reach }], [name, measured, reach]);
  const limit: Threshold = resource.thresholds[name] ?? {};
  const chart = { title: name, lines, period: measured.period, unit: unitOf(name) };
  const button = (
    <button type="button" className="plain" aria-label={`Thresholds for ${name}`} onClick={() => setOpen(true)}>
      Thresholds…
    </button>
  );
  return (
    <Card title={name} tools={mayChange && button}>
      <Chart {...chart} height={130} limits={{ WARNING: limit.warning, CRITICAL: limit.critical }} zoom={time.fix} />
      {isOpen && <ThresholdDialog resource={resource} chart={chart} close={() => setOpen(false)} />}
    </Card>
  );
}

/** Health timeline and metric charts for the same time range. */
export function History({ resource }: { resource: Resource }) {
  const [id, time, [showsAll, setShowsAll]] = [resource.resource_id, useTime(), useState(false)];
  const timeline = useTimeline(id, time, resource.sequence);
  const metrics = useAsk<Measured>(`metrics ${id} ${time.key}`, time.every, {
    load: async (signal) => {
      const period = time.period();
      const [from, to] = [Math.floor(period.from / 1000), Math.ceil(period.to / 1000)];
      const step = to - from > 7200 ? Math.ceil((to - from) / 720) : 0;
      const path = address(`/api/v1/dashboard/metrics/${part(id)}`, {
        from: `${from}`,
        to: `${to}`,
        step: step ? `${step}` : null,
      });
      return { ...(await get<Measured>(path, signal)), period, step };
    },
  });
  const weight = (name: string) =>
    name in resource.thresholds || MAIN.test(name) ? 0 : name.includes(":") ? 3 : unitOf(name) ? 1 : 2;
  return (
    <>
      <Card title="Health history">
        <Answer to={timeline}>
          {(found) => (
            <>
              <Strip {...found} />
              <Axis period={found.period} />
              {!time.isFixed && (
                <p>
                  Uptime <b>{percent(found.uptime_percent)}</b>{" "}
                  <span className="quiet">({inWords(found.seconds, (seconds) => duration(seconds * 1000))})</span>
                </p>
              )}
            </>
          )}
        </Answer>
      </Card>
      <Answer to={metrics}>
        {(measured) => {
          const names = Object.keys(measured.series).sort((a, b) => weight(a) - weight(b));
          if (names.length === 0) return null;
          return (
            <>
              <div className="charts">
                {names.slice(0, showsAll ? undefined : FIRST).map((name) => (
                  <Metric key={name} name={name} resource={resource} measured={measured} />
                ))}
              </div>
              {names.length > FIRST && (
                <button type="button" className="own" onClick={() => setShowsAll(!showsAll)}>
                  {showsAll ? "Show fewer metrics" : `Show all ${names.length} metrics`}
                </button>
              )}
            </>
          );
        }}
      </Answer>
    </>
  );
}
