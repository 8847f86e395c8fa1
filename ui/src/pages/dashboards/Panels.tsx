// The grid of panels, grouped into rows. The panels of a collapsed row are not mounted, so they run no queries.

import { type ReactNode, useState } from "react";
import { count } from "../../base/format";
import { Hint } from "../../components/layout";
import { interpolateText } from "./interpolate";
import type { Panel } from "./model";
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

/** Renders a panel or row once, or once for each selected value of the variable that it repeats. */
function repeated({ repeat }: Panel, variables: Resolved[], render: (key: string, variables: Resolved[]) => ReactNode) {
  const source = variables.find(({ variable }) => variable.name === repeat);
  const options = source ? selectedOptions(source) : [];
  if (!source || options.length === 0) return render("", variables);
  const copies = options
    .slice(0, MAX_REPEATS)
    .map(({ value }) => render(value, variables.with(variables.indexOf(source), { ...source, selected: [value] })));
  const hint = <Hint key="$__more">{`Only the first ${MAX_REPEATS} values of ${repeat} are shown.`}</Hint>;
  return options.length > MAX_REPEATS ? [...copies, hint] : copies;
}

function Grid({ entries, variables, tools }: Props & { entries: Entry[] }) {
  if (entries.length === 0) return null;
  return (
    <div className="panels">
      {entries.map(([index, panel]) =>
        repeated(panel, variables, (key, own) => (
          <PanelView key={`${index} ${key}`} panel={panel} scope={scopeOf(own)} tools={tools?.(index)} />
        )),
      )}
    </div>
  );
}

function Row({ row: [index, row], ...grid }: Props & { row: Entry; entries: Entry[] }) {
  const [isOpen, setOpen] = useState(!row.collapsed);
  return (
    <>
      <div className="tools panel-row">
        <h2>
          <button type="button" className="plain" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
            {interpolateText(row.title, scopeOf(grid.variables)) || "Untitled"}
          </button>
        </h2>
        {!isOpen && <span className="muted">{count(grid.entries.length, "panel")}</span>}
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
        repeated(group.row[1], variables, (key, own) => (
          <Row key={`${group.row[0]} ${key}`} {...group} variables={own} tools={tools} />
        )),
      )}
    </>
  );
}
