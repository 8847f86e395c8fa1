// The grid of panels, grouped into rows. The panels of a collapsed row are not mounted, so they run no queries.

import { type ReactNode, useState } from "react";
import { count } from "../../base/format";
import { Hint } from "../../components/layout";
import { arrange } from "./grid";
import { interpolateText } from "./interpolate";
import type { Panel, Position } from "./model";
import { PanelMarks } from "./PanelMarks";
import { PanelView } from "./PanelView";
import { type Resolved, scopeOf, selectedOptions } from "./variables";

const MAX_REPEATS = 50;

interface Props {
  variables: Resolved[];
  /** Returns the edit buttons of the panel at this index in the dashboard. */
  tools?: (index: number) => ReactNode;
}

/** A panel with its index in the dashboard. */
type Entry = [number, Panel];

/** Returns the variables of each copy of a panel or row: one copy, or one for each selected value that it repeats. */
function copiesOf({ repeat }: Panel, variables: Resolved[]): { key: string; variables: Resolved[] }[] {
  const source = variables.find(({ variable }) => variable.name === repeat);
  const options = source ? selectedOptions(source) : [];
  if (!source || options.length === 0) return [{ key: "", variables }];
  return options.slice(0, MAX_REPEATS).map(({ value }) => ({
    key: value,
    variables: variables.with(variables.indexOf(source), { ...source, selected: [value] }),
  }));
}

function OmittedCopies({ panels, variables }: { panels: Panel[]; variables: Resolved[] }) {
  return variables
    .filter((one) => panels.some(({ repeat }) => repeat === one.variable.name))
    .filter((one) => selectedOptions(one).length > MAX_REPEATS)
    .map(({ variable: { name } }) => (
      <Hint key={name}>{`Only the first ${MAX_REPEATS} values of ${name} are shown.`}</Hint>
    ));
}

function Grid({ entries, variables, tools }: Props & { entries: Entry[] }) {
  const all = entries.map(([index, panel]) => ({
    position: panel.position,
    copies: copiesOf(panel, variables).map((copy) => ({ ...copy, index, panel })),
  }));
  const view = ({ key, variables: own, index, panel }: (typeof all)[number]["copies"][number], place?: Position) => (
    <PanelView key={`${index} ${key}`} panel={panel} scope={scopeOf(own)} place={place} tools={tools?.(index)} />
  );
  const placed = arrange(all.flatMap(({ position, copies }) => (position ? { position, copies } : [])));
  const flowing = all.flatMap(({ position, copies }) => (position ? [] : copies));
  return (
    <>
      {placed.length > 0 && (
        <div className="panels placed">{placed.map(({ copy, ...place }) => view(copy, place))}</div>
      )}
      {flowing.length > 0 && <div className="panels">{flowing.map((copy) => view(copy))}</div>}
      <OmittedCopies panels={entries.map(([, panel]) => panel)} variables={variables} />
    </>
  );
}

function Row({ row: [index, row], ...grid }: Props & { row: Entry; entries: Entry[] }) {
  const [isOpen, setOpen] = useState(!row.collapsed);
  const scope = scopeOf(grid.variables);
  const title = interpolateText(row.title, scope) || "Untitled";
  return (
    <>
      <div className="tools panel-row">
        <h2>
          <button type="button" className="plain" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
            {title}
          </button>
        </h2>
        {!isOpen && <span className="muted">{count(grid.entries.length, "panel")}</span>}
        <PanelMarks panel={row} title={title} scope={scope} />
        {grid.tools?.(index)}
      </div>
      {isOpen && <Grid {...grid} />}
    </>
  );
}

export function Panels({ panels, variables, tools }: Props & { panels: Panel[] }) {
  const [ungrouped, rows] = [[] as Entry[], [] as { row: Entry; entries: Entry[] }[]];
  for (const entry of panels.entries()) {
    if (entry[1].kind === "row") rows.push({ row: entry, entries: [] });
    else (rows.at(-1)?.entries ?? ungrouped).push(entry);
  }
  return (
    <>
      <Grid entries={ungrouped} variables={variables} tools={tools} />
      {rows.map((group) =>
        copiesOf(group.row[1], variables).map(({ key, variables: own }) => (
          <Row key={`${group.row[0]} ${key}`} {...group} variables={own} tools={tools} />
        )),
      )}
      <OmittedCopies panels={rows.map(({ row }) => row[1])} variables={variables} />
    </>
  );
}
