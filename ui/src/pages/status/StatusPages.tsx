import { useState } from "react";
import { ROOT, write } from "../../api/client";
import type { StatusIncident, StatusPage } from "../../api/schemas";
import { usePermissions } from "../../api/session";
import { useQuery } from "../../api/useQuery";
import { capitalize, formatTimestamp } from "../../base/format";
import { ConfigurationLink } from "../../components/ConfigurationLink";
import { Card, Dialog, Heading, Hint, QueryView, Warning } from "../../components/layout";
import { Form } from "../../components/toasts";
import { STATUS_PAGES, UpdateDialog } from "./UpdateDialog";

const EXAMPLE = "status_pages:\n  - name: shop\n    title: Shop status\n    selector: public=yes";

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
              Update…
            </button>
            <button type="button" onClick={() => setDeleting(true)}>
              Delete…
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
        <Dialog title="Delete this incident?" close={() => setDeleting(false)}>
          <Form
            action="Delete incident"
            submit={() => write("DELETE", `${STATUS_PAGES}/${page.name}/incidents/${incident.id}`)}
          >
            <Hint>
              This permanently removes it from the public page. To end it, post an update with the state Resolved.
            </Hint>
          </Form>
        </Dialog>
      )}
    </article>
  );
}

function Page({ page }: { page: StatusPage }) {
  const [showsBadges, setShowsBadges] = useState(false);
  const [isPosting, setPosting] = useState(false);
  const { canWrite } = usePermissions();
  const url = `${location.origin}${ROOT}/status/${page.name}`;
  const badge = (name: string) => `${url}/badge/${encodeURIComponent(name)}.svg`;
  const tools = (
    <>
      <a href={url}>Public page</a>
      {canWrite && (
        <button type="button" className="primary" onClick={() => setPosting(true)}>
          New incident…
        </button>
      )}
    </>
  );
  return (
    <Card title={page.title} tools={tools}>
      {page.warnings.map((warning) => (
        <Warning key={warning}>Warning: {warning}</Warning>
      ))}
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
  const query = useQuery<StatusPage[]>(STATUS_PAGES, 30);
  return (
    <>
      <Heading title="Status pages" />
      <QueryView query={query}>
        {(pages) =>
          pages.length > 0 ? (
            pages.map((page) => <Page key={page.name} page={page} />)
          ) : (
            <Card title="No status page is configured">
              <Hint>
                A status page shows chosen resources to anyone, without sign-in. Label some resources with public=yes.
                An operator can then add a page under <ConfigurationLink />, or add this to a configuration file and
                reload.
              </Hint>
              <pre>{EXAMPLE}</pre>
            </Card>
          )
        }
      </QueryView>
    </>
  );
}
