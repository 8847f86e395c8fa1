import { type Ownership, objectPath } from "../../api/objects";
import type { Receiver, Receivers as ReceiverList, ReceiverTest } from "../../api/schemas";
import { usePermissions } from "../../api/session";
import { useQuery } from "../../api/useQuery";
import { Age } from "../../components/health";
import { Empty, Heading, QueryView, Table, Warning } from "../../components/layout";
import { Menu } from "../../components/Menu";
import { Owner } from "../../components/objects/Owner";
import { useObjectActions } from "../../components/objects/useObjectActions";
import { SendTestButton } from "../../components/SendTestButton";
import { withCode } from "../../components/withCode";
import { MatcherBadges } from "../alerts/labels";
import { kindName, RECEIVERS, receiverMatchers } from "./model";
import { ReceiverDialog } from "./ReceiverDialog";
import "../../styles/alerts.css";

const errorsOf = (outcomes: ReceiverTest[]) =>
  outcomes.flatMap(({ integration, error }) => (error ? [`${integration}: ${error}`] : []));

function LastDelivery({ receiver: { last_error: error, last_success: at } }: { receiver: Receiver }) {
  if (error)
    return (
      <span className="danger">
        <b>Failed:</b> {withCode(error)}
      </span>
    );
  return at ? (
    <span>
      Sent <Age since={at} /> ago
    </span>
  ) : (
    <span className="muted">Nothing sent yet</span>
  );
}

function alertsOf({ routed, contacts_only, version, matchers }: Receiver) {
  if (contacts_only) return "None: it carries contact methods";
  if (!routed) return <span className="caution">None: no route leads here</span>;
  if (matchers.length > 0) return <MatcherBadges matchers={receiverMatchers(matchers)} />;
  return version ? "All, or as routed" : "Set in the configuration";
}

type Listed = Receiver & Ownership;

export default function Receivers() {
  const { canWrite } = usePermissions();
  const query = useQuery<Omit<ReceiverList, "items"> & { items: Listed[] }>("/api/v1/receivers", 10);
  const { addButton, addAsYaml, actions, dialog } = useObjectActions(RECEIVERS, ReceiverDialog);
  const buttons = (one: Listed) => (
    <span className="tools receiver-actions">
      {one.kinds.length > 0 && (
        <SendTestButton name={one.name} path={objectPath(RECEIVERS, one.name)} errorsOf={errorsOf} />
      )}
      {actions(one)}
    </span>
  );
  return (
    <>
      <Heading title="Receivers">
        {!!query.data?.items.length && addButton}
        <Menu label="More actions for receivers" items={[canWrite && { name: "Add as YAML", select: addAsYaml }]} />
      </Heading>
      {query.data?.warning && <Warning>No one will be notified of outages: {query.data.warning}.</Warning>}
      <section className="card" aria-label="Receivers">
        <QueryView query={query}>
          {({ items }) => (
            <Table
              rows={items}
              id={({ name }) => name}
              empty={
                <Empty title="No receivers yet" action={addButton}>
                  A receiver gets a message when an incident starts and ends: by chat, email, push or webhook.
                </Empty>
              }
              columns={[
                { name: "Name", cell: ({ name }) => <b>{name}</b> },
                { name: "Kind", cell: (one) => one.kinds.map(kindName).join(", ") || "–" },
                { name: "Alerts", cell: alertsOf },
                { name: "Last message", kind: "wide", cell: (one) => <LastDelivery receiver={one} /> },
                { name: "Owner", cell: (one) => <Owner object={one} /> },
                ...(canWrite ? [{ name: "Actions", cell: buttons }] : []),
              ]}
            />
          )}
        </QueryView>
      </section>
      {dialog}
    </>
  );
}
