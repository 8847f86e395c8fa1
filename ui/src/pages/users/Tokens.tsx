import { Plus } from "lucide-react";
import { useState } from "react";
import { write } from "../../api/client";
import type { Token } from "../../api/schemas";
import { useQuery } from "../../api/useQuery";
import { capitalize, formatTimestamp } from "../../base/format";
import { SelectField, TextField } from "../../components/fields";
import { Dialog, Empty, Heading, Hint, QueryView, Table } from "../../components/layout";
import { RevokeButton } from "../../components/RevokeButton";
import { Snippet } from "../../components/Snippet";
import { Form, type ReadField } from "../../components/toasts";
import { AccessFields, AccessPage } from "./access";

const TOKENS = "/api/v1/tokens";
const LIFETIMES = { "30d": "In 30 days", "90d": "In 90 days", "365d": "In a year", "": "Never" };

function CreateDialog({ close }: { close: () => void }) {
  const [created, setCreated] = useState<Token>();
  const submit = async (field: ReadField) => {
    const request = {
      name: field("name"),
      role: field("role"),
      selector: field("selector") || undefined,
      expires_in: field("lifetime") || undefined,
    };
    setCreated(await (await write("POST", TOKENS, request)).json());
  };
  return (
    <Dialog title="Add token" close={close}>
      {created?.token ? (
        <div className="form">
          <Snippet name="Token" text={created.token} hidesName />
          <Hint>Copy it now: it is not shown again.</Hint>
        </div>
      ) : (
        <Form action="Create token" submit={submit}>
          <TextField label="Name" name="name" hint="The program that uses it." required maxLength={100} />
          <AccessFields />
          <SelectField label="Expires" name="lifetime" options={LIFETIMES} defaultValue="90d" />
        </Form>
      )}
    </Dialog>
  );
}

function TokenList() {
  const query = useQuery<Token[]>(TOKENS, 30);
  const [isCreating, setCreating] = useState(false);
  const add = (
    <button type="button" className="primary" onClick={() => setCreating(true)}>
      <Plus /> Add token
    </button>
  );
  const noun = ({ session }: Token) => (session ? "session" : "token");
  const revoke = (token: Token) => (
    <RevokeButton subject={`${noun(token)} ${token.name}`} revoke={() => write("DELETE", `${TOKENS}/${token.id}`)}>
      Whoever uses it loses access at once.
    </RevokeButton>
  );
  return (
    <>
      <Heading title="Tokens">{!!query.data?.length && add}</Heading>
      <div className="card">
        <QueryView query={query}>
          {(tokens) => (
            <Table
              rows={tokens}
              id={({ id }) => id}
              empty={
                <Empty title="No tokens yet" action={add}>
                  A token gives a script or another program access to the API.
                </Empty>
              }
              columns={[
                { name: "Name", cell: ({ name }) => <b>{name}</b> },
                { name: "Kind", cell: (token) => capitalize(noun(token)) },
                { name: "Role", cell: ({ role }) => capitalize(role) },
                { name: "Team", kind: "wide", cell: ({ selector }) => selector || "All teams" },
                { name: "Expires", cell: ({ expires_at }) => (expires_at ? formatTimestamp(expires_at) : "Never") },
                { name: "Actions", cell: revoke },
              ]}
            />
          )}
        </QueryView>
      </div>
      {isCreating && <CreateDialog close={() => setCreating(false)} />}
    </>
  );
}

export default function Tokens() {
  return (
    <AccessPage title="Tokens">
      <TokenList />
    </AccessPage>
  );
}
