import { type ReactNode, useState } from "react";
import { write } from "../../api/client";
import { usePermissions } from "../../api/session";
import { useQuery } from "../../api/useQuery";
import { capitalize } from "../../base/format";
import { Heading, QueryView, Table } from "../../components/layout";
import { Restricted } from "../../components/Restricted";
import { runAction } from "../../components/toasts";
import { Approvals } from "./Approvals";
import { DeleteDialog, EditDialog, LinkDialog, type PasswordLink, USERS, type User, userPath } from "./UserDialogs";

async function toggleDisabled({ name, role, selector, disabled, version }: User) {
  await write("PUT", userPath(name), { role, selector, disabled: !disabled, version });
  return { text: `${disabled ? "Enabled" : "Disabled"} the user ${name}.` };
}

function UserList() {
  const query = useQuery<{ items: User[] }>(USERS, 30);
  const [dialog, setDialog] = useState<ReactNode>();
  const close = () => setDialog(undefined);
  const showLink = (name: string, link: PasswordLink) => setDialog(<LinkDialog {...{ name, link, close }} />);

  const edit = (user?: User) => setDialog(<EditDialog {...{ user, showLink, close }} />);
  const createLink = async (name: string) => {
    showLink(name, await (await write("POST", `${userPath(name)}/link`)).json());
    return { text: `Created a link for ${name}.` };
  };
  const actions = (user: User) => {
    const button = (text: string, onClick: () => void) => (
      <button type="button" aria-label={`${text} ${user.name}`} onClick={onClick}>
        {text}
      </button>
    );
    return (
      <span className="tools receiver-actions">
        {button("Change…", () => edit(user))}
        {!user.disabled && button("New link", () => runAction(() => createLink(user.name)))}
        {button(user.disabled ? "Enable" : "Disable", () => runAction(() => toggleDisabled(user)))}
        {button("Delete…", () => setDialog(<DeleteDialog name={user.name} close={close} />))}
      </span>
    );
  };
  return (
    <>
      <Heading title="Users">
        <button type="button" className="primary" onClick={() => edit()}>
          Invite…
        </button>
      </Heading>
      <section className="card" aria-label="Users">
        <QueryView query={query}>
          {({ items }) => (
            <Table
              rows={items}
              id={({ name }) => name}
              emptyText="No user has been invited. Tokens and users of single sign-on are not listed here."
              columns={[
                { name: "Name", cell: ({ name }) => <b>{name}</b> },
                { name: "Role", cell: ({ role }) => capitalize(role) },
                { name: "Selector", kind: "wide", cell: ({ selector }) => selector || "All teams" },
                { name: "State", cell: ({ state }) => capitalize(state) },
                { name: "Actions", cell: actions },
              ]}
            />
          )}
        </QueryView>
      </section>
      <Approvals />
      {dialog}
    </>
  );
}

export default function Users() {
  const { caller, canConfigure } = usePermissions();
  if (!canConfigure) return <Restricted title="Users" needs="the admin role for all resources" />;
  if (!caller?.id)
    return <Restricted title="Users" needs="authentication, which the configuration's key auth enables" />;
  return <UserList />;
}
