import { useDeferredValue, useMemo, useRef, useState } from "react";
import { Link } from "wouter";
import { useRights } from "../../api/session";
import { HEALTHS, type Health } from "../../api/types";
import { useParameters } from "../../base/address";
import { useLetter } from "../../base/keys";
import { count, number, percent, typeName } from "../../base/words";
import { type Row, useFleet } from "../../live/fleet";
import { FILTERS, inCommon, namesIn, pageOfPair, search, selector } from "../../live/search";
import { State } from "../../parts/health";
import { Choice, Dialog, Table, Trouble } from "../../parts/layout";
import { MaintenanceButton } from "../../parts/Maintenance";
import { Rows } from "./Rows";

function InCommon({ some, all, close }: { some: Row[]; all: Row[]; close: () => void }) {
  const [found] = useState(() => inCommon(some, all));
  return (
    <Dialog title={`Common labels of ${count(some.length, "resource")}`} close={close}>
      <Table
        rows={found}
        id={({ pair }) => pair}
        none="No label distinguishes these resources from others of the same type."
        columns={[
          {
            name: "Label",
            kind: "wide",
            cell: ({ pair }) => (
              <Link href={pageOfPair(pair)} onClick={close}>
                {pair}
              </Link>
            ),
          },
          { name: "These resources", kind: "number", cell: ({ here }) => percent(here * 100, 0) },
          { name: "Other resources", kind: "number", cell: ({ elsewhere }) => percent(elsewhere * 100, 0) },
        ]}
      />
    </Dialog>
  );
}

/** Lists all resources, or those of one cluster. Filters are stored in the URL. */
export function ResourceList({ cluster }: { cluster?: string }) {
  const [fleet, [parameters, change], { mayChange }] = [useFleet(), useParameters(), useRights()];
  const [chosen, setChosen] = useState<ReadonlySet<string>>(new Set());
  const [isComparing, setComparing] = useState(false);
  const field = useRef<HTMLInputElement>(null);
  useLetter("/", () => field.current?.focus());
  const question = useDeferredValue(`${parameters}${cluster ? `&cluster_id=${encodeURIComponent(cluster)}` : ""}`);
  const { rows, counts } = useMemo(() => search(fleet.rows, new URLSearchParams(question)), [fleet, question]);
  const types = useMemo(() => {
    const all = new Set<string>();
    for (const row of fleet.rows) if (!cluster || row.cluster_id === cluster) all.add(row.resource_type);
    return Object.fromEntries([...all].sort().map((type) => [type, typeName(type, 2)]));
  }, [fleet, cluster]);
  const healths = namesIn(parameters, "health_status");
  const toggle = (health: Health) => {
    const wanted = HEALTHS.filter((one) => healths.includes(one) !== (one === health));
    change({ health_status: wanted.join(",") });
  };
  const labels = parameters.get("labels");
  return (
    <section className="list" aria-label="Resource list">
      <div className="tools">
        <input
          ref={field}
          type="search"
          className="grows"
          aria-label="Filter by name, label or reason"
          placeholder="Filter by name, label or reason  ( / )"
          value={parameters.get("q") ?? ""}
          onChange={(event) => change({ q: event.target.value })}
        />
        <Choice
          label="Type"
          value={namesIn(parameters, "resource_type").join(",")}
          among={{ "": "All types", ...types }}
          choose={(resource_type) => change({ resource_type })}
        />
        {HEALTHS.map((health) => (
          <button key={health} type="button" aria-pressed={healths.includes(health)} onClick={() => toggle(health)}>
            <State health={health} /> <span className="quiet">{number(counts[health])}</span>
          </button>
        ))}
      </div>
      <div className="tools">
        <span role="status">
          {count(rows.length, "resource")}
          {!fleet.isWhole && <span className="loading"> loaded so far…</span>}
          {chosen.size > 0 && `, ${number(chosen.size)} selected`}
        </span>
        {FILTERS.filter((name) => name !== "resource_type" && parameters.has(name)).map((name) => (
          <button
            key={name}
            type="button"
            className="chip"
            title="Remove this filter"
            onClick={() => change({ [name]: null })}
          >
            {name}: {parameters.getAll(name).join(", ")} ✕
          </button>
        ))}
        <span className="grows" />
        {chosen.size > 0 && <MaintenanceButton ids={[...chosen]} done={() => setChosen(new Set())} />}
        {(chosen.size > 0 || (rows.length > 0 && rows.length < fleet.rows.length)) && (
          <button type="button" onClick={() => setComparing(true)}>
            Common labels
          </button>
        )}
      </div>
      {fleet.trouble && <Trouble>This list may be out of date. {fleet.trouble}</Trouble>}
      {labels && !selector(labels) && <Trouble>Invalid label selector. Example: team=shop,tier in (web,api)</Trouble>}
      <Rows
        rows={rows}
        byId={fleet.byId}
        question={question}
        chosen={chosen}
        choose={mayChange ? setChosen : undefined}
      />
      {isComparing && (
        <InCommon
          some={chosen.size > 0 ? fleet.rows.filter((row) => chosen.has(row.resource_id)) : rows}
          all={fleet.rows}
          close={() => setComparing(false)}
        />
      )}
    </section>
  );
}
