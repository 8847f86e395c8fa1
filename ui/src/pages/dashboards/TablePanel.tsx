import { ArrowDown, ArrowUp } from "lucide-react";
import { useMemo, useState } from "react";
import { number } from "../../base/format";
import { type Appearance, display, type Style, textColour } from "../../components/chart/style";
import { ResourceLink } from "../../components/health";
import { Hint, Table } from "../../components/layout";
import { GAP_STEPS } from "../../components/lines";
import { useResourceNames } from "../../components/ResourceName";
import { emptyText, type Results, useStyledSeries } from "../../components/Result";
import { type Column, columnsOf, isNamed, joinRows, MAX_ROWS, type Row, sortRows } from "./join";
import type { Panel } from "./model";
import { reducedValue } from "./queries";

interface Props {
  panel: Panel;
  results: Results;
  appearance: Appearance;
}

function Cell({ value, style }: { value?: string | number; style: Style }) {
  // A label such as a timestamp or a size can have a unit, too.
  const isNumeric = typeof value === "string" && style.unit && value.trim() && Number.isFinite(Number(value));
  const { text, color } = display(isNumeric ? Number(value) : value, style);
  return <span style={{ color: textColour(color) }}>{text}</span>;
}

function SeriesTable({ panel, results, appearance }: Props) {
  const rows = useStyledSeries(results, appearance).map((line, index) => ({
    ...line,
    index,
    value: reducedValue(line, panel, results),
  }));
  return (
    <Table
      rows={rows.sort((a, b) => (b.value ?? 0) - (a.value ?? 0))}
      id={({ index }) => index}
      emptyText={emptyText(results, appearance.style?.no_value)}
      columns={[
        {
          name: "Series",
          kind: "wide",
          cell: ({ name, labels }) =>
            labels.resource_id ? <ResourceLink id={labels.resource_id} name={name} /> : name,
        },
        { name: "Value", kind: "number", cell: ({ value, style }) => <Cell value={value} style={style} /> },
      ]}
    />
  );
}

function JoinedTable({ panel, results, appearance }: Props) {
  const options = panel.table ?? {};
  const [chosen, setChosen] = useState<{ sort: string; descending: boolean }>();
  const { sort, descending = false } = chosen ?? options;
  const queries = results.map(({ id = "", legend, series, step }) => ({
    id,
    legend,
    series: series.map(({ labels, points }) => ({
      labels,
      value: reducedValue({ name: "", points, maxGap: GAP_STEPS * step }, panel, results),
    })),
  }));
  const ids = useMemo(
    () => results.flatMap(({ series }) => series.flatMap(({ labels }) => labels.resource_id ?? [])),
    [results],
  );
  const nameOf = useResourceNames(ids);
  const joined = joinRows(queries, options);
  if (joined.length === 0) return <Hint>{emptyText(results, appearance.style?.no_value)}</Hint>;
  const all = columnsOf(queries, options, appearance);
  const sorted = all.find((column) => isNamed(column, sort));
  const rows = (sorted ? sortRows(joined, sorted, descending) : joined).slice(0, MAX_ROWS);
  const columns = [...all.filter(({ style }) => !style.hidden).entries()];
  const direction = descending ? "descending" : "ascending";
  const sortBy = (column: Column) =>
    setChosen({ sort: column.originalName, descending: column === sorted ? !descending : column.isValue });
  const cell = (column: Column, row: Row) => {
    const id = column.originalName === "resource_id" && row.labels.resource_id;
    return id ? <ResourceLink id={id} name={nameOf(id)} /> : <Cell value={column.cell(row)} style={column.style} />;
  };
  return (
    <>
      {joined.length > MAX_ROWS && <Hint>Only {number(MAX_ROWS)} rows are shown. Join on more labels.</Hint>}
      <table className="table joined">
        <thead>
          <tr>
            {columns.map(([key, column]) => (
              <th
                key={key}
                scope="col"
                className={column.isValue ? "number" : undefined}
                aria-sort={column === sorted ? direction : undefined}
              >
                <button type="button" className="plain" onClick={() => sortBy(column)}>
                  {column.name}
                  {column === sorted && (descending ? <ArrowDown /> : <ArrowUp />)}
                </button>
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {[...rows.entries()].map(([rowKey, row]) => (
            <tr key={rowKey}>
              {columns.map(([key, column]) => (
                <td key={key} className={column.isValue ? "number" : undefined}>
                  {cell(column, row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </>
  );
}

export function TablePanel(props: Props) {
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: a scrollable region must be focusable
    <div className="scroll-box" tabIndex={0}>
      {props.panel.table ? <JoinedTable {...props} /> : <SeriesTable {...props} />}
    </div>
  );
}
