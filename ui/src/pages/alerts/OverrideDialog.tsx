import { write } from "../../api/client";
import type { Receivers } from "../../api/schemas";
import { usePermissions } from "../../api/session";
import { useQuery } from "../../api/useQuery";
import { now } from "../../base/clock";
import { Dialog } from "../../components/layout";
import { Form, showToast } from "../../components/toasts";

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

/** Formats a time for an input of type `datetime-local`. */
const localInput = (at: number) => new Date(at - new Date(at).getTimezoneOffset() * 60_000).toISOString().slice(0, 16);

export function OverrideDialog({ path, rotation, shift, close }: Props) {
  const { caller } = usePermissions();
  const receivers = useQuery<Receivers>("/api/v1/receivers", Infinity).data?.items.map(({ name }) => name) ?? [];
  const submit = async (field: (name: string) => string) => {
    const receiver = field("receiver");
    await write("POST", path, { from: new Date(field("from")), to: new Date(field("to")), receiver });
    showToast({ text: `${receiver} takes the shift.` });
    close();
  };
  return (
    <Dialog title="Take a shift" close={close}>
      <Form action="Take shift" submit={submit}>
        <label>
          Receiver to notify
          <select name="receiver" required defaultValue={rotation.find((name) => name === caller?.name) ?? ""}>
            <option value="">Select one</option>
            {[...new Set([...rotation, ...receivers])].map((name) => (
              <option key={name}>{name}</option>
            ))}
          </select>
        </label>
        <label>
          Start, in your local time
          <input
            name="from"
            type="datetime-local"
            required
            defaultValue={localInput(Math.max(now(), Date.parse(shift.from)))}
          />
        </label>
        <label>
          End, in your local time
          <input name="to" type="datetime-local" required defaultValue={localInput(Date.parse(shift.to))} />
        </label>
      </Form>
    </Dialog>
  );
}
