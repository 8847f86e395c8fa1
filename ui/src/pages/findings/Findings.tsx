import { Download } from "lucide-react";
import { useState } from "react";
import { Link } from "wouter";
import { useFindings } from "../../api/findings";
import type { FindingList } from "../../api/schemas";
import { usePermissions } from "../../api/session";
import { number } from "../../base/format";
import { buildUrl, resourcePage, useQueryParams } from "../../base/url";
import { SelectField } from "../../components/fields";
import { FindingTable, LoadMore, STATE_NAMES } from "../../components/findings/FindingTable";
import { Card, Empty, Heading, Hint, QueryView, Select, StatList, Warning } from "../../components/layout";
import { useResourceNames } from "../../components/ResourceName";
import { SelectorField } from "../../components/SelectorField";
import { withCode } from "../../components/withCode";
import { EvidenceDialog } from "./EvidenceDialog";
import { Exceptions } from "./Exceptions";
import { ByResource, ByRule, STATES } from "./Groups";
import { Imports } from "./Imports";
import "../../styles/metrics.css";

const GROUPS = { rule: "By rule", resource: "By resource" };
const SEVERITIES = { "": "All", medium: "Medium and above", high: "High and above", critical: "Critical" };
/** Findings per request, for about 100 rows. The counts by rule come with any page. */
const PAGE_SIZES = { list: 100, resource: 500, rule: 1 };

function Disabled() {
  const action = usePermissions().canConfigure && (
    <Link className="button" href="/configuration">
      Open the configuration
    </Link>
  );
  return (
    <div className="card">
      <Empty title="Findings are disabled" action={action}>
        They show exposed ports, privileged pods, pending updates, weak TLS and vulnerable images. An admin enables them
        with <code style={{ whiteSpace: "nowrap" }}>{"findings: { enabled: true }"}</code>, and gives Kubernetes and
        cloud sources more read permissions.
      </Empty>
    </div>
  );
}

function Filter({ selector, severity }: { selector: string; severity: string }) {
  const [, change] = useQueryParams();
  const [text, setText] = useState(selector);
  return (
    <form
      className="form-row report-filter"
      onSubmit={(event) => {
        event.preventDefault();
        change({ selector: text.trim() });
      }}
    >
      <SelectField
        label="Severity"
        value={severity}
        options={SEVERITIES}
        onChange={(event) => change({ severity: event.target.value })}
      />
      <SelectorField label="Labels" placeholder="All resources" value={text} onChange={setText} />
      <button type="submit">Filter</button>
    </form>
  );
}

function Totals({ list: { counts, warning } }: { list: FindingList }) {
  return (
    <section className="card" aria-label="Summary">
      {warning && <Warning>Warning: {warning}</Warning>}
      {STATES.some((state) => counts[state] > 0) ? (
        <StatList all={STATES.map((state) => [STATE_NAMES[state], number(counts[state])])} />
      ) : (
        <Empty title="Nothing here has been assessed">
          Rules apply to hosts, TLS and HTTPS checks, Kubernetes and cloud sources, and imported reports. A new resource
          is assessed within a minute.
        </Empty>
      )}
    </section>
  );
}

export default function Findings() {
  const [parameters, change] = useQueryParams();
  const [isReporting, setReporting] = useState(false);
  const filter = { selector: parameters.get("selector") ?? "", severity: parameters.get("severity") ?? "" };
  const rule = parameters.get("rule");
  const id = parameters.get("resource_id");
  const by = id || parameters.get("by") === "resource" ? "resource" : "rule";
  const view = rule || id ? "list" : by;
  const state = view === "list" ? parameters.get("state") || STATES.join() : null;
  const { query, loadMore } = useFindings({ ...filter, rule, resource_id: id, state }, PAGE_SIZES[view]);
  const nameOf = useResourceNames(id ? [id] : []);

  const groups = (list: FindingList) => (
    <Card
      title="Results"
      tools={<Select label="Group by" value={by} options={GROUPS} onChange={(by) => change({ by })} />}
    >
      {by === "rule" ? (
        <ByRule rules={list.rules} filter={filter} />
      ) : (
        <ByResource items={list.items} filter={filter} />
      )}
      {by === "resource" && <LoadMore list={list} loadMore={loadMore} />}
    </Card>
  );
  const single = (list: FindingList) => {
    const chosen = list.rules.find((one) => one.id === rule);
    const states = { "": "All states", ...STATE_NAMES };
    const tools = (
      <>
        <Select
          label="State"
          value={parameters.get("state") ?? ""}
          options={states}
          onChange={(state) => change({ state })}
        />
        {id && !id.startsWith("import:") && (
          <Link className="button" href={resourcePage(id)}>
            Open the resource
          </Link>
        )}
        <Link className="button" href={buildUrl("/findings", { ...filter, by })}>
          All findings
        </Link>
      </>
    );
    return (
      <Card title={chosen?.title ?? nameOf(id ?? "")} tools={tools}>
        {chosen && <Hint>Fix: {withCode(chosen.fix)}</Hint>}
        <FindingTable items={list.items} isOneRule={!!chosen} />
        <LoadMore list={list} loadMore={loadMore} />
      </Card>
    );
  };
  const results = (list: FindingList) => (
    <>
      <Totals list={list} />
      {view === "list" ? single(list) : groups(list)}
      {view !== "list" && <Exceptions />}
      {view !== "list" && <Imports />}
    </>
  );
  return (
    <>
      <Heading title="Findings">
        <button type="button" onClick={() => setReporting(true)}>
          <Download /> Evidence report
        </button>
      </Heading>
      {query.data?.enabled !== false && <Filter key={filter.selector} {...filter} />}
      <QueryView query={query}>{(list) => (list.enabled ? results(list) : <Disabled />)}</QueryView>
      {isReporting && <EvidenceDialog selector={filter.selector} close={() => setReporting(false)} />}
    </>
  );
}
