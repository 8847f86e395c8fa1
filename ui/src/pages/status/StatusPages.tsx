import { ExternalLink } from "lucide-react";
import { type ReactNode, useState } from "react";
import { ROOT, write } from "../../api/client";
import { type Ownership, useObjects } from "../../api/objects";
import type { StatusIncident, StatusPage } from "../../api/schemas";
import { usePermissions } from "../../api/session";
import { capitalize, formatTimestamp } from "../../base/format";
import { ConfirmDialog } from "../../components/ConfirmDialog";
import { Badge, Card, Empty, Heading, Hint, QueryView, Warning } from "../../components/layout";
import { Owner } from "../../components/objects/Owner";
import { useObjectActions } from "../../components/objects/useObjectActions";
import { PAGE_KIND, PageForm } from "./PageForm";
import { STATUS_PAGES, UpdateDialog } from "./UpdateDialog";
import "../../styles/status-pages.css";

function Incident({ page, incident }: { page: StatusPage; incident: StatusIncident }) {
  const [edited, setEdited] = useState<StatusIncident>();
  const [isDeleting, setDeleting] = useState(false);
  const { canWrite } = usePermissions();
  return (
    <article className="public-incident">
      <div className="tools">
        <h3>{incident.title}</h3>
        {canWrite && (
          <>
            <button type="button" onClick={() => setEdited(incident)}>
              Update
            </button>
            <button type="button" onClick={() => setDeleting(true)}>
              Delete
            </button>
          </>
        )}
      </div>
      {incident.components.length > 0 && <Hint>Affected: {incident.components.join(", ")}</Hint>}
      {incident.updates.map(({ at, state, message }) => (
        <p key={at + message}>
          <b>{capitalize(state)}</b> <span className="muted">{formatTimestamp(at)}</span>
          <br />
          {message}
        </p>
      ))}
      {edited && <UpdateDialog page={page} incident={edited} close={() => setEdited(undefined)} />}
      {isDeleting && (
        <ConfirmDialog
          title="Delete this incident?"
          confirm={() => write("DELETE", `${STATUS_PAGES}/${page.name}/incidents/${incident.id}`)}
          close={() => setDeleting(false)}
        >
          This permanently removes it from the public page. To end it, post an update with the state Resolved.
        </ConfirmDialog>
      )}
    </article>
  );
}

function Page({ page, actions }: { page: StatusPage; actions: ReactNode }) {
  const [showsBadges, setShowsBadges] = useState(false);
  const [isPosting, setPosting] = useState(false);
  const { canWrite } = usePermissions();
  const url = `${location.origin}${ROOT}/status/${page.name}`;
  const badge = (name: string) => `${url}/badge/${encodeURIComponent(name)}.svg`;
  const tools = (
    <>
      <Owner object={page} />
      <a href={url} className="button">
        <ExternalLink /> Public page
      </a>
      {canWrite && (
        <button type="button" onClick={() => setPosting(true)}>
          New incident
        </button>
      )}
      {actions}{" "}
    </>
  );
  return (
    <Card title={page.title} tools={tools}>
      {page.warnings.map((warning) => (
        <Warning key={warning}>Warning: {warning}</Warning>
      ))}
      <p className="badges">
        {page.components.map((name) => (
          <Badge key={name}>{name}</Badge>
        ))}
      </p>
      {page.incidents.length === 0 && <Hint>No incidents were published in the last 90 days.</Hint>}
      {page.incidents.map((incident) => (
        <Incident key={incident.id} page={page} incident={incident} />
      ))}
      <details className="public-badges" onToggle={(event) => setShowsBadges(event.currentTarget.open)}>
        <summary>Badges</summary>
        {showsBadges &&
          page.components.map((name) => (
            <p key={name}>
              <img src={badge(name)} alt={`Badge of ${name}`} />
              <code>{badge(name)}</code>
            </p>
          ))}
      </details>
      {isPosting && <UpdateDialog page={page} close={() => setPosting(false)} />}
    </Card>
  );
}

export default function StatusPages() {
  const query = useObjects<StatusPage & Ownership>(PAGE_KIND);
  const { addButton, actions, dialog } = useObjectActions(PAGE_KIND, PageForm);
  return (
    <>
      <Heading title="Status pages">{!!query.data?.length && addButton}</Heading>
      <QueryView query={query}>
        {(pages) =>
          pages.length > 0 ? (
            pages.map((page) => <Page key={page.name} page={page} actions={actions(page)} />)
          ) : (
            <div className="card">
              <Empty title="No status pages yet" action={addButton}>
                A status page shows the health of the resources that you choose to anyone, without sign-in.
              </Empty>
            </div>
          )
        }
      </QueryView>
      {dialog}
    </>
  );
}
