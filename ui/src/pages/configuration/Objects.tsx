import { type ReactNode, useState } from "react";
import { errorMessage, get } from "../../api/client";
import { ownerName, withScope } from "../../api/objects";
import { usePermissions } from "../../api/session";
import { useQuery } from "../../api/useQuery";
import { capitalize } from "../../base/format";
import { Card, QueryView, Table } from "../../components/layout";
import { showToast } from "../../components/toasts";
import { type ConfigObject, type Kind, listPath, objectPath } from "./kinds";
import { DeleteDialog, EditDialog, ViewDialog } from "./ObjectDialogs";

/** The objects of one kind, with their owners. */
export function Objects({ kind }: { kind: Kind }) {
  const query = useQuery<ConfigObject[] | { items: ConfigObject[] }>(listPath(kind), 30);
  const [dialog, setDialog] = useState<ReactNode>();
  const { canEdit } = usePermissions();
  const isEditable = (object: ConfigObject) => object.managed_by === "api" && canEdit(object);
  const props = { kind, close: () => setDialog(undefined) };
  const open = async (listed: ConfigObject) => {
    try {
      // The name alone is ambiguous for rule groups: custom resources may share one.
      const object = kind.listsState ? await get<ConfigObject>(objectPath(kind, listed.name)) : listed;
      const Shown = isEditable(object) ? EditDialog : ViewDialog;
      setDialog(<Shown key={object.name} {...props} object={object} />);
    } catch (error) {
      showToast({ text: errorMessage(error), isError: true });
    }
  };
  const actions = (object: ConfigObject) => {
    if (kind.isSensitive && !canEdit(object)) return null;
    const button = (verb: string, onClick: () => void) => (
      <button type="button" aria-label={`${verb} ${kind.noun} ${object.name}`} onClick={onClick}>
        {verb}…
      </button>
    );
    return (
      <span className="tools">
        {button(isEditable(object) ? "Edit" : "View", () => open(object))}
        {isEditable(object) && button("Delete", () => setDialog(<DeleteDialog {...props} object={object} />))}
      </span>
    );
  };
  const add = (
    <button type="button" onClick={() => setDialog(<EditDialog {...props} />)}>
      Add {kind.noun}…
    </button>
  );
  return (
    <Card title={capitalize(`${kind.noun}s`)} tools={add}>
      <QueryView query={query}>
        {(list) => (
          <Table
            rows={Array.isArray(list) ? list : list.items}
            id={({ managed_by, declared_in, name }) => [managed_by, declared_in, name].join(" ")}
            emptyText={`No ${kind.noun}s.`}
            columns={[
              { name: "Name", cell: ({ name }) => <b>{name}</b> },
              { name: "Owner", cell: (object) => withScope(ownerName(object), object) },
              { name: "Declared in", kind: "wide", cell: ({ declared_in }) => declared_in ?? "–" },
              { name: "Actions", cell: actions },
            ]}
          />
        )}
      </QueryView>
      {dialog}
    </Card>
  );
}
