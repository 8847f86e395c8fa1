// The imported Trivy reports and states.

import { Upload } from "lucide-react";
import { type ReactNode, useState } from "react";
import { write } from "../../api/client";
import { IMPORTS, importTrivyReport } from "../../api/findings";
import type { FindingImport, FindingImportList } from "../../api/schemas";
import { usePermissions } from "../../api/session";
import { useQuery } from "../../api/useQuery";
import { now } from "../../base/clock";
import { count } from "../../base/format";
import { encodeSegment } from "../../base/url";
import { ConfirmDialog } from "../../components/ConfirmDialog";
import { CheckboxField, TextField } from "../../components/fields";
import { Age } from "../../components/health";
import { Badge, Card, Dialog, QueryView, Table } from "../../components/layout";
import { Snippet } from "../../components/Snippet";
import { Form, type ReadField, showToast } from "../../components/toasts";

function UploadDialog({ close }: { close: () => void }) {
  const [file, setFile] = useState<File>();
  const submit = async (field: ReadField) => {
    if (!file) throw new Error("Choose a file.");
    const { name } = await importTrivyReport(file, field("complete") !== "", field("name") || undefined);
    showToast({ text: `Imported ${name}. Whatever runs this image is assessed within a minute.` });
    close();
  };
  return (
    <Dialog title="Upload a Trivy report" close={close}>
      <Form action="Upload" submit={submit}>
        <Snippet name="Command" text="trivy image --format json -o report.json IMAGE" />
        <TextField
          label="Report"
          type="file"
          accept=".json"
          hint="Only the image's identity and its vulnerabilities leave the browser. Secrets and misconfigurations are not imported."
          required
          onChange={(event) => setFile(event.target.files?.[0])}
        />
        <CheckboxField name="complete" label="Close findings: Trivy scanned all packages for critical and high" />
        <TextField
          label="Image (optional)"
          name="name"
          hint="The name under which it runs, if the report has another."
        />
      </Form>
    </Dialog>
  );
}

function describe({ name, scope, uncovered, expires_at }: FindingImport) {
  return (
    <div className="finding">
      {name} {scope && <Badge>{scope}</Badge>} {Date.parse(expires_at) <= now() && <Badge>Out of date</Badge>}{" "}
      {uncovered && <Badge>Partial</Badge>}
    </div>
  );
}

export function Imports() {
  const query = useQuery<FindingImportList>(IMPORTS, 30);
  const { canWrite } = usePermissions();
  const [dialog, setDialog] = useState<ReactNode>();
  const close = () => setDialog(undefined);
  const upload = canWrite && (
    <button type="button" onClick={() => setDialog(<UploadDialog close={close} />)}>
      <Upload /> Upload Trivy report
    </button>
  );
  const remove = ({ id, name }: FindingImport) => {
    const confirm = () => write("DELETE", `${IMPORTS}/${encodeSegment(id)}`);
    const ask = () => setDialog(<ConfirmDialog title={`Delete import ${name}?`} confirm={confirm} close={close} />);
    return (
      <button type="button" aria-label={`Delete import ${name}`} onClick={ask}>
        Delete
      </button>
    );
  };
  return (
    <Card title="Imports" tools={upload}>
      <QueryView query={query}>
        {({ items }) => (
          <Table
            rows={items}
            id={({ id }) => id}
            emptyText="No Trivy reports or OpenTofu states have been imported."
            columns={[
              { name: "Name", kind: "wide", cell: describe },
              {
                name: "Content",
                cell: ({ resources }) =>
                  typeof resources === "number" ? `State of ${count(resources, "resource")}` : "Image scan",
              },
              { name: "Age", kind: "number", cell: ({ imported_at }) => <Age since={imported_at} /> },
              { name: "Actions", cell: (row) => canWrite && remove(row) },
            ]}
          />
        )}
      </QueryView>
      {dialog}
    </Card>
  );
}
