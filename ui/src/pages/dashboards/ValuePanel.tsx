// The panels that show one value for each series: stats, gauges and bar gauges.

import type { TimeRange } from "../../api/promql";
import { type Appearance, cssColour, display, sortedThresholds, textColour } from "../../components/chart/style";
import type { Line } from "../../components/lines";
import { emptyText, type Results, useStyledSeries } from "../../components/Result";
import type { Panel } from "./model";
import { gaugeScale, reducedValue } from "./queries";

interface TileProps {
  panel: Panel;
  line: Line;
  period: TimeRange;
  text: string;
  color?: string;
  value: number | undefined;
  /** Maps a value to its share of a gauge. */
  share: (value: number) => number;
  isAlone: boolean;
}

const fillColour = (color = "blue") => cssColour(color);

function Sparkline({ line: { points, maxGap }, period, color }: TileProps) {
  const finite = points.filter(([, value]) => Number.isFinite(value));
  const values = finite.map(([, value]) => value);
  const low = Math.min(0, ...values);
  const span = Math.max(...values) - low || 1;
  const runs: [number, number][][] = [];
  for (const [n, [time, value]] of finite.entries()) {
    if (n === 0 || time - (finite[n - 1]?.[0] ?? 0) > maxGap) runs.push([]);
    runs
      .at(-1)
      ?.push([(100 * (time * 1000 - period.from)) / (period.to - period.from), 100 - (95 * (value - low)) / span]);
  }
  return (
    <svg
      className="sparkline"
      viewBox="0 0 100 100"
      preserveAspectRatio="none"
      style={{ color: fillColour(color) }}
      aria-hidden="true"
    >
      <path d={runs.map((run) => `M${run[0]?.[0]},100L${run.join(" ")}V100z`).join("")} />
      <path d={runs.map((run) => `M${run.join(" ")}`).join("")} />
    </svg>
  );
}

const Name = ({ line }: { line: Line }) => (
  <span className="tile-name" title={line.name}>
    {line.name}
  </span>
);

function Stat(props: TileProps) {
  const { panel, line, text, color, isAlone } = props;
  const { show = isAlone ? "value" : "value_and_name", background, sparkline } = panel.stat ?? {};
  const main = show === "name" ? line.name : text;
  const colours = background
    ? { background: color && `color-mix(in srgb, ${cssColour(color)} 28%, transparent)` }
    : { color: textColour(color) };
  const style = { ...colours, "--characters": main.length };
  return (
    <div className="tile" style={style}>
      {show === "value_and_name" && <Name line={line} />}
      <p className={show === "none" ? "sr-only" : "stat"}>{main}</p>
      {sparkline && <Sparkline {...props} />}
    </div>
  );
}

/** An arc of 240 degrees around the origin, between two shares of its length. */
function arc(radius: number, from: number, to: number): string {
  const point = (share: number) => {
    const angle = ((240 * share - 120) * Math.PI) / 180;
    return `${radius * Math.sin(angle)} ${-radius * Math.cos(angle)}`;
  };
  return `M${point(from)}A${radius} ${radius} 0 ${to - from > 0.75 ? 1 : 0} 1 ${point(to)}`;
}

function Gauge({ line, text, color, value, share, isAlone }: TileProps) {
  const steps = sortedThresholds(line.style ?? {});
  const starts = steps.map((step) => (step.value === undefined ? 0 : share(step.value)));
  return (
    <div className="tile gauge">
      <svg viewBox="-52 -52 104 80" role="img" aria-label={`${line.name}: ${text}`}>
        {[...steps.entries()].map(([n, step]) => (
          <path key={n} d={arc(50, starts[n] ?? 0, starts[n + 1] ?? 1)} style={{ stroke: cssColour(step.color) }} />
        ))}
        <path className="track" d={arc(42, 0, 1)} />
        <path
          className="track"
          d={arc(42, 0, value === undefined ? 0 : share(value))}
          style={{ stroke: fillColour(color) }}
        />
        <text className="stat" y={8} style={{ fill: textColour(color), fontSize: Math.min(18, 96 / text.length) }}>
          {text}
        </text>
      </svg>
      {!isAlone && <Name line={line} />}
    </div>
  );
}

function Bar({ line, text, color, value, share, isAlone }: TileProps) {
  const width = `${100 * (value === undefined ? 0 : share(value))}%`;
  return (
    <div className="bar-gauge">
      {isAlone && line.name === "value" ? <span /> : <Name line={line} />}
      <span className="track">
        <span style={{ width, background: fillColour(color) }} />
      </span>
      <b style={{ color: textColour(color) }}>{text}</b>
    </div>
  );
}

export function ValuePanel({ panel, results, appearance }: { panel: Panel; results: Results; appearance: Appearance }) {
  const lines = useStyledSeries(results, appearance);
  const period = results[0]?.period;
  if (!period || lines.length === 0) {
    return <p className="muted">{emptyText(results, appearance.style?.no_value ?? "No data")}</p>;
  }
  const values = lines.map((line) => reducedValue(line, panel, results));
  const Tile = { gauge: Gauge, bargauge: Bar }[panel.kind as string] ?? Stat;
  const isAlone = lines.length === 1;
  return (
    <div className={`scroll-box ${Tile === Bar ? "bar-gauges" : "tiles"}`} tabIndex={isAlone ? undefined : 0}>
      {[...lines.entries()].map(([n, line]) => (
        <Tile
          key={n}
          {...{ panel, line, period, isAlone }}
          {...display(values[n], line.style)}
          value={values[n]}
          share={gaugeScale(line.style, values)}
        />
      ))}
    </div>
  );
}
