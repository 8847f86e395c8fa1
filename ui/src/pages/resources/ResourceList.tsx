import { X } from "lucide-react";
import { useDeferredValue, useMemo, useRef, useState } from "react";
import { Link, useLocation } from "wouter";
import { usePermissions } from "../../api/session";
import { count, number, percent, typeName } from "../../base/format";
import { useShortcut } from "../../base/shortcuts";
import { useQueryParams } from "../../base/url";
import { AddCheckLink } from "../../components/AddCheckLink";
import { CheckboxField } from "../../components/fields";
import { Dialog, Empty, Select, Table, Warning } from "../../components/layout";
import { type Row, useFleet } from "../../live/fleet";
import { foldViews, useMachines } from "../../live/machines";
import { commonLabels, enumValues, FILTERS, labelFilterUrl, parseSelector, search } from "../../live/search";
import { HealthFilter } from "./HealthFilter";
import { Rows } from "./Rows";
import { SelectionActions } from "./SelectionActions";
import "../../styles/resources.css";

function CommonLabelsDialog({ some, all, close }: { some: Row[]; all: Row[]; close: () => void }) {
  const [labels] = useState(() => commonLabels(some, all));
  return (
    <Dialog title={`Common labels of ${count(some.length, "resource")}`} close={close}>
      <Table
        rows={labels}
        id={({ pair }) => pair}
        emptyText="No label distinguishes these resources from others of the same type."
        columns={[
          {
            name: "Label",
            kind: "wide",
            cell: ({ pair }) => (
              <Link href={labelFilterUrl(pair)} onClick={close}>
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

function NoResources() {
  return (
    <Empty title="Nothing is monitored yet" action={<AddCheckLink />}>
      Start with the address of a web site, a server or a database.
    </Empty>
  );
}

function NoMatches() {
  const [path] = useLocation();
  return (
    <Empty
      title="No resource matches"
      action={
        <Link className="button" href={path}>
          Clear filters
        </Link>
      }
    />
  );
}

/** Lists all resources, or those of one cluster. Filters are stored in the URL. */
export function ResourceList({ cluster }: { cluster?: string }) {
  const [fleet, [parameters, change], { canWrite }] = [useFleet(), useQueryParams(), usePermissions()];
  const [ticked, setSelected] = useState<ReadonlySet<string>>(new Set());
  // Deleted resources leave the selection.
  const selectedRows = useMemo(() => [...ticked].flatMap((id) => fleet.byId.get(id) ?? []), [ticked, fleet]);
  const selected = useMemo(() => new Set(selectedRows.map((row) => row.resource_id)), [selectedRows]);
  const [isComparing, setComparing] = useState(false);
  const field = useRef<HTMLInputElement>(null);
  useShortcut("/", () => field.current?.focus());
  const queryKey = useDeferredValue(`${parameters}${cluster ? `&cluster_id=${encodeURIComponent(cluster)}` : ""}`);
  const { rows, counts } = useMemo(() => search(fleet.rows, new URLSearchParams(queryKey)), [fleet, queryKey]);
  const machines = useMachines();
  const byMachine = useMemo(() => foldViews(rows, machines.byView), [rows, machines.byView]);
  const hosts = useMemo(
    () => new Map(machines.data?.all.flatMap((machine) => machine.views.map(({ id }) => [id, machine] as const))),
    [machines.data],
  );
  const unfolded = useMemo(() => ({ rows, folded: new Map() }), [rows]);
  const showsViews = parameters.get("views") === "each";
  const types = useMemo(() => {
    const all = new Set<string>();
    for (const row of fleet.rows) if (!cluster || row.cluster_id === cluster) all.add(row.resource_type);
    return Object.fromEntries([...all].sort().map((type) => [type, typeName(type, 2)]));
  }, [fleet, cluster]);
  const labels = parameters.get("labels");
  return (
    <section className="list" aria-label="Resource list">
      <div className="tools">
        <input
          ref={field}
          type="search"
          className="grow"
          aria-label="Search by name, address, label or reason"
          placeholder="Search by name, address, label or reason  ( / )"
          value={parameters.get("q") ?? ""}
          onChange={(event) => change({ q: event.target.value })}
        />
        <Select
          label="Type"
          value={enumValues(parameters, "resource_type").join(",")}
          options={{ "": "All types", ...types }}
          onChange={(resource_type) => change({ resource_type })}
        />
        <HealthFilter counts={counts} />
      </div>
      <div className="tools">
        <span role="status">
          {count(rows.length, "resource")}
          {!fleet.isComplete && <span className="loading"> loaded so far…</span>}
          {selected.size > 0 && `, ${number(selected.size)} selected`}
        </span>
        {byMachine.folded.size > 0 && (
          <CheckboxField
            label={`Show each view of ${count(byMachine.folded.size, "machine")}`}
            checked={showsViews}
            onChange={({ target }) => change({ views: target.checked ? "each" : null })}
          />
        )}
        {FILTERS.filter((name) => name !== "resource_type" && parameters.has(name)).map((name) => (
          <button
            key={name}
            type="button"
            className="chip"
            title="Remove this filter"
            onClick={() => change({ [name]: null })}
          >
            {name}: {parameters.getAll(name).join(", ")} <X />
          </button>
        ))}
        <span className="grow" />
        <SelectionActions rows={selectedRows} clear={() => setSelected(new Set())} />
        {(selected.size > 0 || (rows.length > 0 && rows.length < fleet.rows.length)) && (
          <button type="button" onClick={() => setComparing(true)}>
            Common labels
          </button>
        )}
      </div>
      {fleet.staleReason && <Warning>This list may be out of date. {fleet.staleReason}</Warning>}
      {labels && !parseSelector(labels) && (
        <Warning>Invalid label selector. Example: team=shop,tier in (web,api)</Warning>
      )}
      {rows.length === 0 && fleet.isComplete ? (
        <div className="card">{fleet.rows.length === 0 ? <NoResources /> : <NoMatches />}</div>
      ) : (
        <Rows
          list={showsViews ? unfolded : byMachine}
          byId={fleet.byId}
          hosts={hosts}
          queryKey={queryKey}
          selected={selected}
          onSelect={canWrite ? setSelected : undefined}
        />
      )}
      {isComparing && (
        <CommonLabelsDialog
          some={selected.size > 0 ? selectedRows : rows}
          all={fleet.rows}
          close={() => setComparing(false)}
        />
      )}
    </section>
  );
}
