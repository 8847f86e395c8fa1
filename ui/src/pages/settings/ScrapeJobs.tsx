import type { ConfigObject, Kind } from "../../api/objects";
import { usePermissions } from "../../api/session";
import { useQuery } from "../../api/useQuery";
import { number } from "../../base/format";
import { FieldRow, SelectField, TextAreaField, TextField } from "../../components/fields";
import { HealthIcon } from "../../components/health";
import { Card, Empty, Heading, Hint, QueryView, Table } from "../../components/layout";
import { type EditorProps, ObjectForm } from "../../components/objects/ObjectForm";
import { ObjectList } from "../../components/objects/ObjectList";
import type { ReadField } from "../../components/toasts";

interface Job extends ConfigObject {
  scheme?: string;
  metrics_path?: string;
  scrape_interval?: string;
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

const JOBS: Kind = { plural: "scrape-jobs", noun: "scrape job", isClusterWide: true, isSensitive: true };
const INTERVALS = { "": "Default", "15s": "15 seconds", "30s": "30 seconds", "1m": "1 minute", "5m": "5 minutes" };
const HEALTH = { up: "HEALTHY", down: "CRITICAL", unknown: "UNKNOWN" } as const;
/** Only the node that scrapes a target knows its error. */
const STATES = { up: "Up", down: "Down", unknown: "Not scraped yet" };
const HELP = "A scrape job collects metrics from Prometheus exporters, for charts and rules.";
const MAX_TARGETS = 500;

function JobForm({ object, close }: EditorProps<Job>) {
  const [firstGroup, ...otherGroups] = object?.static_configs ?? [];
  const settings = (field: ReadField) => {
    const targets = field("targets").match(/[^\s,]+/g);
    return {
      static_configs: targets ? [{ ...firstGroup, targets }, ...otherGroups] : otherGroups,
      scheme: field("scheme"),
      metrics_path: field("path") || undefined,
      scrape_interval: field("interval") || undefined,
    };
  };
  return (
    <ObjectForm kind={JOBS} object={object} close={close} settings={settings} nameHint="The label job of its series.">
      <TextAreaField
        label="Targets"
        name="targets"
        hint={`One host:port on each line.${otherGroups.length > 0 ? " Edit the job as YAML to see its other targets." : ""}`}
        placeholder="web1.example:9100"
        rows={4}
        defaultValue={firstGroup?.targets?.join("\n")}
        required={!object}
      />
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
  const discovery = Object.keys(job).filter((key) => key.endsWith("_sd_configs"));
  return [...(fixed.length > 5 ? [`${number(fixed.length)} targets`] : fixed), ...discovery].join(", ");
}

function Targets({ targets }: { targets: Target[] }) {
  // In alphabetical order, "down" precedes "unknown" and "up".
  const failingFirst = targets.toSorted((a, b) => a.health.localeCompare(b.health));
  const address = ({ health, scrapeUrl }: Target) => (
    <span className="with-icon">
      <HealthIcon health={HEALTH[health]} />
      {scrapeUrl}
    </span>
  );
  const state = ({ health, lastError }: Target) => lastError || STATES[health];
  return (
    <Card title="Targets">
      <Table
        rows={failingFirst.slice(0, MAX_TARGETS)}
        id={({ scrapePool, scrapeUrl, labels }) => JSON.stringify([scrapePool, scrapeUrl, labels])}
        empty={<Empty title="No targets yet">{HELP} An admin can add one.</Empty>}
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
  const { canConfigure } = usePermissions();
  const query = useQuery<{ data: { activeTargets: Target[] } }>("/api/v1/targets?state=active", 5);
  return (
    <>
      {canConfigure ? (
        <ObjectList<Job>
          isPage
          kind={JOBS}
          help={HELP}
          columns={[
            { name: "Targets", kind: "wide", cell: describeTargets },
            { name: "Interval", cell: ({ scrape_interval }) => scrape_interval ?? "Default" },
          ]}
          Editor={JobForm}
        />
      ) : (
        <Heading title="Scrape jobs" />
      )}
      <QueryView query={query}>
        {({ data: { activeTargets } }) =>
          (activeTargets.length > 0 || !canConfigure) && <Targets targets={activeTargets} />
        }
      </QueryView>
    </>
  );
}
