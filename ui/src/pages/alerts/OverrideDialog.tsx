import { write } from "../../api/client";
import { useObjects } from "../../api/objects";
import { usePermissions } from "../../api/session";
import { now } from "../../base/clock";
import { FieldRow, SelectField, TextField } from "../../components/fields";
import { Dialog } from "../../components/layout";
import { Form, showToast } from "../../components/toasts";
import { RECEIVERS, receiverOptions } from "../receivers/model";
import { localInput } from "./localInput";

export interface Period {
  from: string;
  to: string;
}

interface Props {
  /** The path of the schedule's overrides. */
  path: string;
  rotation: string[];
  shift: Period;
  close: () => void;
}

export function OverrideDialog({ path, rotation, shift, close }: Props) {
  const { caller } = usePermissions();
  const receivers = useObjects(RECEIVERS, Infinity).data?.map(({ name }) => name) ?? [];
  const submit = async (field: (name: string) => string) => {
    const receiver = field("receiver");
    await write("POST", path, { from: new Date(field("from")), to: new Date(field("to")), receiver });
    showToast({ text: `${receiver} takes the shift.` });
    close();
  };
  return (
    <Dialog title="Add override" close={close}>
      <Form action="Save" submit={submit}>
        <SelectField
          label="Receiver"
          name="receiver"
          hint="It is notified instead of the one whose turn it is."
          required
          options={receiverOptions([...rotation, ...receivers])}
          defaultValue={rotation.find((name) => name === caller?.name) ?? ""}
        />
        <FieldRow>
          <TextField
            label="Start"
            name="from"
            type="datetime-local"
            hint="In your local time."
            required
            defaultValue={localInput(Math.max(now(), Date.parse(shift.from)))}
          />
          <TextField
            label="End"
            name="to"
            type="datetime-local"
            required
            defaultValue={localInput(Date.parse(shift.to))}
          />
        </FieldRow>
      </Form>
    </Dialog>
  );
}
