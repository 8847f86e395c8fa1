import { FINDINGS } from "../../api/findings";
import { downloadReport } from "../../api/reports";
import { usePermissions } from "../../api/session";
import { now } from "../../base/clock";
import { buildUrl } from "../../base/url";
import { FieldRow, SelectField, TextField } from "../../components/fields";
import { Dialog, Hint } from "../../components/layout";
import { utcDay } from "../../components/RangeSelect";
import { Form, type ReadField, showToast } from "../../components/toasts";

const DAY = 86_400_000;
/** As in the API. */
const DEFAULT_PERIOD = 30 * DAY;

export function EvidenceDialog({ selector, close }: { selector: string; close: () => void }) {
  const { canConfigure } = usePermissions();
  const today = utcDay(now());
  const submit = async (field: ReadField) => {
    if (field("last") < field("first")) throw new Error("The last day is before the first.");
    const from = new Date(field("first")).toISOString();
    const to = new Date(Date.parse(field("last")) + DAY).toISOString();
    const format = field("format");
    const path = buildUrl(`${FINDINGS}/report`, { from, to, selector, format });
    showToast(await downloadReport(path, `evidence-${field("first")}-to-${field("last")}`, format));
    close();
  };
  return (
    <Dialog title="Evidence report" close={close}>
      <Form action="Download" submit={submit}>
        <Hint>
          Maps the findings and uptime of {selector || "your resources"} to SOC 2, HIPAA and GDPR control numbers, and
          says what was not assessed. {canConfigure ? "It" : "An admin's report"} also covers Bellwether's backups,
          accounts and audit log.
        </Hint>
        <FieldRow>
          <TextField
            label="First day (UTC)"
            name="first"
            type="date"
            required
            max={today}
            defaultValue={utcDay(now() - DEFAULT_PERIOD)}
          />
          <TextField label="Last day" name="last" type="date" required defaultValue={today} />
        </FieldRow>
        <SelectField label="Format" name="format" options={{ html: "HTML", csv: "CSV" }} />
      </Form>
    </Dialog>
  );
}
