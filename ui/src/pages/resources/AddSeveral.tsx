import { useState } from "react";
import { count, number } from "../../base/format";
import { TextAreaField } from "../../components/fields";
import { LabelsField } from "../../components/LabelsField";
import { LABELS_SYNTAX, parseLabels } from "../../components/labels";
import { Dialog } from "../../components/layout";
import { Form, type ReadField } from "../../components/toasts";
import { addAddress } from "./operations";
import { useBatch } from "./useBatch";

/** Each address takes three requests. Longer lists belong in a file. */
const MAX_ADDRESSES = 1000;

const withoutCredentials = (address: string): string => address.replace(/^(\w+:\/\/)?.*:.*@/, "$1");

/** Adds a check for each pasted address. Those that fail stay in the field, to be corrected. */
export default function AddSeveral({ close }: { close: () => void }) {
  const [text, setText] = useState("");
  const batch = useBatch("Added", withoutCredentials);
  const addresses = [...new Set(text.split("\n").map((line) => line.trim()))].filter(Boolean);
  const submit = async (field: ReadField) => {
    const labels = parseLabels(field("labels"));
    if (!labels) throw new Error(LABELS_SYNTAX);
    if (addresses.length === 0 || addresses.length > MAX_ADDRESSES)
      throw new Error(`Enter 1 to ${number(MAX_ADDRESSES)} addresses.`);
    const remaining = await batch.run(addresses, (address) => addAddress(address, labels));
    if (remaining.length === 0) close();
    else setText(remaining.join("\n"));
  };
  return (
    <Dialog title="Add several checks" close={close}>
      <Form action={addresses.length > 0 ? `Add ${count(addresses.length, "check")}` : "Add checks"} submit={submit}>
        <TextAreaField
          label="URLs or addresses"
          hint="One per line. A web site gets an HTTP check, a port a TCP check, and an IP address a ping."
          placeholder={"https://shop.example/health\ndb.example:5432\n192.0.2.1"}
          rows={7}
          required
          value={text}
          onChange={({ target }) => setText(target.value)}
        />
        <LabelsField label="Labels" hint="Optional. Each new check gets them." />
        {batch.status}
      </Form>
    </Dialog>
  );
}
