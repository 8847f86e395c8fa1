import { useState } from "react";
import { type ConfigObject, SCRAPE_JOBS } from "../../api/objects";
import { usePermissions } from "../../api/session";
import { useQuery } from "../../api/useQuery";
import { number } from "../../base/format";
import { FieldRow, SelectField, TextAreaField, TextField } from "../../components/fields";
import { HealthIcon } from "../../components/health";
import { Card, Empty, Heading, Hint, QueryView, Table } from "../../components/layout";
import { type EditorProps, ObjectForm } from "../../components/objects/ObjectForm";
import { ObjectList } from "../../components/objects/ObjectList";
import { SelectorField } from "../../components/SelectorField";
import type { ReadField } from "../../components/toasts";
import { withCode } from "../../components/withCode";
import { AgentPicker } from "../editor/controls";

interface Job extends ConfigObject {
  scheme?: string;
  metrics_path?: string;
  scrape_interval?: string;
  profile?: string;
  probe_agent?: string;
  resource_sd_configs?: { selector?: string; port: number }[];
  static_configs?: { targets?: string[] }[];
}

/** An item of `/api/v1/targets`, as in Prometheus. */
interface Target {
  scrapePool: string;
  scrapeUrl: string;
  labels: Record<string, string>;
  health: "up" | "down" | "unknown";
  lastError: string;
  scrapeInterval: string;
}

const INTERVALS = { "": "Default", "15s": "15 seconds", "30s": "30 seconds", "1m": "1 minute", "5m": "5 minutes" };
const HEALTH = { up: "HEALTHY", down: "CRITICAL", unknown: "UNKNOWN" } as const;
const STATES = { up: "Up", down: "Down", unknown: "Not scraped yet" };
const HELP = "A scrape job collects metrics from Prometheus exporters, for charts and rules.";
const MAX_TARGETS = 500;

function ProfileField({ initial }: { initial: string }) {
  type Profiles = { items: { name: string; title?: string }[] };
  const [value, setValue] = useState(initial);
  const own = useQuery<Profiles>("/api/v1/profiles", 60).data?.items ?? [];
  const shipped = useQuery<Profiles>("/api/v1/shipped-profiles", Infinity).data?.items ?? [];
  const titles = Object.fromEntries([...own, ...shipped].map(({ name, title }) => [name, title ?? name]));
  return (
    <SelectField
      label="Profile"
      name="profile"
      hint="Adds resources, health rules and a dashboard."
      options={{ "": "None", auto: "Recognize the product", ...titles }}
      value={value}
      onChange={({ target }) => setValue(target.value)}
    />
  );
}

function JobForm({ object, close }: EditorProps<Job>) {
  const [firstGroup, ...otherGroups] = object?.static_configs ?? [];
  const [selection, ...otherSelections] = object?.resource_sd_configs ?? [];
  const [agent, setAgent] = useState<unknown>(object?.probe_agent);
  const settings = (field: ReadField) => {
    const targets = field("targets").match(/[^\s,]+/g);
    const selector = field("selector") || undefined;
    const port = Number(field("port"));
    if (selector && !port) throw new Error("Enter the port of the resources' exporters.");
    if (!object && !targets && !port) throw new Error("Enter targets, or select resources and a port.");
    const selections = port ? [{ ...selection, selector, port }, ...otherSelections] : otherSelections;
    return {
      static_configs: targets ? [{ ...firstGroup, targets }, ...otherGroups] : otherGroups,
      resource_sd_configs: selections.length > 0 ? selections : undefined,
      probe_agent: agent,
      profile: field("profile") || undefined,
      scheme: field("scheme"),
      metrics_path: field("path") || undefined,
      scrape_interval: field("interval") || undefined,
    };
  };
  return (
    <ObjectForm
      kind={SCRAPE_JOBS}
      object={object}
      close={close}
      settings={settings}
      nameHint="The label job of its series."
    >
      <TextAreaField
        label="Targets"
        name="targets"
        hint={`One host:port on each line.${otherGroups.length > 0 ? " Edit the job as YAML to see its other targets." : ""}`}
        placeholder="web1.example:9100"
        rows={4}
        defaultValue={firstGroup?.targets?.join("\n")}
      />
      <FieldRow>
        <SelectorField
          label="Or these resources"
          name="selector"
          hint="Hosts, containers, pods and cloud instances."
          defaultValue={selection?.selector}
        />
        <TextField label="Their port" name="port" type="number" min={1} max={65535} defaultValue={selection?.port} />
      </FieldRow>
      <FieldRow>
        <ProfileField initial={object ? (object.profile ?? "") : "auto"} />
        <AgentPicker value={agent} onChange={setAgent} />
      </FieldRow>
      <FieldRow>
        <SelectField
          label="Scheme"
          name="scheme"
          options={{ http: "HTTP", https: "HTTPS" }}
          defaultValue={object?.scheme}
        />
        <TextField label="Path" name="path" placeholder="/metrics" defaultValue={object?.metrics_path} />
        <SelectField label="Interval" name="interval" options={INTERVALS} defaultValue={object?.scrape_interval} />
      </FieldRow>
    </ObjectForm>
  );
}

function describeTargets(job: Job): string {
  const fixed = job.static_configs?.flatMap(({ targets = [] }) => targets) ?? [];
  const discovery = Object.keys(job).filter((key) => key.endsWith("_sd_configs") && key !== "resource_sd_configs");
  const selected =
    job.resource_sd_configs?.map(({ selector, port }) => `${selector ?? "resources"} on port ${port}`) ?? [];
  return [...(fixed.length > 5 ? [`${number(fixed.length)} targets`] : fixed), ...selected, ...discovery].join(", ");
}

function Targets({ targets }: { targets: Target[] }) {
  // In alphabetical order, "down" precedes "unknown" and "up".
  const failingFirst = targets.toSorted((a, b) => a.health.localeCompare(b.health));
  const address = ({ health, scrapeUrl, labels }: Target) => (
    <span className="with-icon">
      <HealthIcon health={HEALTH[health]} />
      {scrapeUrl}
      {labels.agent && ` on ${labels.agent}`}
    </span>
  );
  const state = ({ health, lastError }: Target) => withCode(lastError || STATES[health]);
  return (
    <Card title="Targets">
      <Table
        rows={failingFirst.slice(0, MAX_TARGETS)}
        id={({ scrapePool, scrapeUrl, labels }) => JSON.stringify([scrapePool, scrapeUrl, labels])}
        empty={<Empty title="No targets yet">{HELP} An operator can add one.</Empty>}
        columns={[
          { name: "Target", cell: address },
          { name: "Job", cell: ({ scrapePool }) => scrapePool },
          { name: "State", kind: "wide", cell: state },
          { name: "Interval", cell: ({ scrapeInterval }) => scrapeInterval },
        ]}
      />
      {targets.length > MAX_TARGETS && (
        <Hint>
          Showing {MAX_TARGETS} of {number(targets.length)} targets, the failing ones first.
        </Hint>
      )}
    </Card>
  );
}

export default function ScrapeJobs() {
  const { canWrite } = usePermissions();
  const query = useQuery<{ data: { activeTargets: Target[] } }>("/api/v1/targets?state=active", 5);
  return (
    <>
      {canWrite ? (
        <ObjectList<Job>
          isPage
          kind={SCRAPE_JOBS}
          help={HELP}
          columns={[
            { name: "Targets", kind: "wide", cell: describeTargets },
            { name: "Profile", cell: ({ profile }) => profile ?? "None" },
            { name: "Interval", cell: ({ scrape_interval }) => scrape_interval ?? "Default" },
          ]}
          Editor={JobForm}
        />
      ) : (
        <Heading title="Scrape jobs" />
      )}
      <QueryView query={query}>
        {({ data: { activeTargets } }) =>
          (activeTargets.length > 0 || !canWrite) && <Targets targets={activeTargets} />
        }
      </QueryView>
    </>
  );
}
