// The names and values of a chart's series: in its legend, and in a tooltip beside the pointer.

import { memo } from "react";
import { formatTimestamp, number } from "../../base/format";
import type { Line } from "../lines";
import { REDUCERS, type Reducer, reduce } from "./reduce";
import { display, type Style } from "./style";

export interface LegendOptions {
  placement?: "bottom" | "right" | "hidden";
  values?: Reducer[];
}

/** A line whose style has its unit and its CSS colour. */
export type StyledLine = Line & { style: Style };

interface ValuesProps {
  lines: StyledLine[];
  /** The value of each line at the cursor, or at the end. */
  values: (number | null | undefined)[];
}

const MAX_ENTRIES = 12;
const MAX_TOOLTIP_ENTRIES = 16;

/** The names of the series that are drawn, and the handler of a click on a name. */
export interface Selection {
  shown: string[];
  select: (name: string, toggles: boolean) => void;
}

function SeriesName({ name, selection }: { name: string; selection?: Selection }) {
  if (!selection) return <span title={name}>{name}</span>;
  return (
    <button
      type="button"
      className="series-name"
      title={name}
      aria-pressed={selection.shown.includes(name)}
      onClick={({ ctrlKey, metaKey, shiftKey }) => selection.select(name, ctrlKey || metaKey || shiftKey)}
    >
      {name}
    </button>
  );
}

/** `selection` is absent if there is nothing to choose from. */
type Selectable<T> = T & { selection?: Selection };

function Entry({ line: { name, style }, value, selection }: Selectable<{ line: StyledLine; value?: number | null }>) {
  return (
    <span>
      <i style={{ background: style.color }} />
      <SeriesName name={name} selection={selection} />
      <b>{display(value, style).text}</b>
    </span>
  );
}

const entriesOf = ({ lines, values }: ValuesProps) => lines.map((line, key) => ({ key, line, value: values[key] }));
const more = (amount: number) => amount > 0 && <span className="muted">and {number(amount)} more</span>;

export function LegendList(props: Selectable<ValuesProps>) {
  const entries = entriesOf(props).filter(({ line }) => !line.style.hide_in_legend);
  return (
    <>
      {entries.slice(0, MAX_ENTRIES).map(({ key, ...entry }) => (
        <Entry key={key} {...entry} selection={props.selection} />
      ))}
      {more(entries.length - MAX_ENTRIES)}
    </>
  );
}

/** It does not depend on the cursor, so that moving that stays cheap. */
export const LegendTable = memo((props: Selectable<{ lines: StyledLine[]; reducers: Reducer[] }>) => {
  const { lines, reducers, selection } = props;
  const rows = [...lines.entries()].filter(([, { style }]) => !style.hide_in_legend);
  return (
    <table>
      <thead>
        <tr>
          <th scope="col">Name</th>
          {reducers.map((reducer) => (
            <th key={reducer} scope="col">
              {REDUCERS[reducer]}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {rows.map(([key, { name, points, style }]) => (
          <tr key={key}>
            <td title={name}>
              <i style={{ background: style.color }} />
              <SeriesName name={name} selection={selection} />
            </td>
            {reducers.map((reducer) => (
              <td key={reducer}>{display(reduce(points, reducer), reducer === "count" ? {} : style).text}</td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
});

/** Lists the largest values. `pointer` is a position in the viewport, and `time` is in Unix seconds. */
export function Tooltip({
  pointer,
  time,
  ...props
}: ValuesProps & { pointer: { x: number; y: number }; time: number }) {
  const entries = entriesOf(props)
    .filter(({ value }) => typeof value === "number")
    .sort((a, b) => Math.abs(b.value ?? 0) - Math.abs(a.value ?? 0));
  const away = (position: number, size: number) => (position > size / 2 ? "calc(-100% - 12px)" : "12px");
  const translate = `${away(pointer.x, innerWidth)} ${away(pointer.y, innerHeight)}`;
  return (
    <div className="chart-tooltip" style={{ left: pointer.x, top: pointer.y, translate }} aria-hidden="true">
      <span className="muted">{formatTimestamp(time * 1000)}</span>
      {entries.slice(0, MAX_TOOLTIP_ENTRIES).map(({ key, ...entry }) => (
        <Entry key={key} {...entry} />
      ))}
      {more(entries.length - MAX_TOOLTIP_ENTRIES)}
    </div>
  );
}
