// The form of an exception. Opened from a finding, it covers exactly that finding.

import { useState } from "react";
import { useFindings } from "../../api/findings";
import type { ConfigObject, Kind } from "../../api/objects";
import type { SecurityFinding } from "../../api/schemas";
import { usePermissions } from "../../api/session";
import { now } from "../../base/clock";
import { FieldRow, SelectField, TextAreaField, TextField } from "../fields";
import { Hint, QueryView } from "../layout";
import { type EditorProps, ObjectForm } from "../objects/ObjectForm";
import { utcDay } from "../RangeSelect";
import { ResourceName } from "../ResourceName";
import { SelectorField } from "../SelectorField";
import type { ReadField } from "../toasts";

export const EXCEPTIONS: Kind = { plural: "exceptions", noun: "exception" };
/** Accepted risks are commonly reviewed each quarter. */
const DEFAULT_LIFETIME = 90 * 86_400_000;

export interface ExceptionSettings extends ConfigObject {
  rule: string;
  resource_id?: string;
  selector?: string;
  subject?: string;
  owner: string;
  reason: string;
  expires: string;
}

function TargetFields({ object }: { object?: ExceptionSettings }) {
  const { query } = useFindings({}, 1);
  return (
    <>
      <QueryView query={query}>
        {({ rules }) => (
          <SelectField
            label="Rule"
            name="rule"
            options={Object.fromEntries(rules.map(({ id, title }) => [id, title]))}
            defaultValue={object?.rule}
          />
        )}
      </QueryView>
      <FieldRow>
        <TextField label="Resource id (optional)" name="resource_id" defaultValue={object?.resource_id} />
        <TextField label="Subject (optional)" name="subject" defaultValue={object?.subject} />
      </FieldRow>
      <SelectorField
        label="Labels (optional)"
        name="selector"
        hint="Without an id, a subject or labels, it covers all findings of the rule."
        defaultValue={object?.selector}
      />
    </>
  );
}

export function ExceptionDialog({
  object,
  finding,
  close,
}: EditorProps<ExceptionSettings> & { finding?: SecurityFinding }) {
  const { caller } = usePermissions();
  const [opened] = useState(now);
  const day = utcDay(Date.parse(object?.expires ?? "") || opened + DEFAULT_LIFETIME);
  const settings = (field: ReadField): Partial<ExceptionSettings> => ({
    rule: finding?.rule ?? field("rule"),
    resource_id: finding?.resource_id || field("resource_id") || undefined,
    subject: finding?.subject || field("subject") || undefined,
    selector: field("selector") || undefined,
    owner: field("owner"),
    reason: field("reason"),
    // An unchanged date keeps its time of day.
    expires: object && field("expires") === day ? object.expires : field("expires"),
  });
  const defaultName = finding && `${finding.rule}-${Math.round(opened).toString(36)}`;
  return (
    <ObjectForm kind={EXCEPTIONS} object={object} close={close} settings={settings} defaultName={defaultName}>
      {finding ? (
        <Hint>
          {finding.title}: <ResourceName id={finding.resource_id} /> {finding.subject}
        </Hint>
      ) : (
        <TargetFields object={object} />
      )}
      <TextAreaField label="Reason" name="reason" rows={3} required defaultValue={object?.reason} />
      <FieldRow>
        <TextField label="Responsible" name="owner" required defaultValue={object?.owner ?? caller?.name} />
        <TextField label="Expires (00:00 UTC)" name="expires" type="date" required defaultValue={day} />
      </FieldRow>
    </ObjectForm>
  );
}
