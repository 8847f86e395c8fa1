import { X } from "lucide-react";
import { useState } from "react";
import type { ConfigObject, Kind } from "../../api/objects";
import { Combobox } from "../../components/Combobox";
import { FieldGroup, FieldRow, TextField } from "../../components/fields";
import { type EditorProps, ObjectForm } from "../../components/objects/ObjectForm";
import { useResourceNames } from "../../components/ResourceName";
import { ResourcePicker } from "../../components/ResourcePicker";
import { SelectorField } from "../../components/SelectorField";
import type { ReadField } from "../../components/toasts";
import { useFleet } from "../../live/fleet";

interface Component {
  name: string;
  resources?: string[];
  selector?: string;
}

interface PageSettings extends ConfigObject {
  title?: string;
  description?: string;
  selector?: string;
  time_zone?: string;
  components?: Component[];
}

export const PAGE_KIND: Kind = { plural: "status-pages", noun: "status page", listsState: true };

function Components({ components, onChange }: { components: Component[]; onChange: (all: Component[]) => void }) {
  const { byId } = useFleet();
  const nameOf = useResourceNames(components.flatMap(({ resources = [] }) => resources));
  const componentOf = (id: string): Component => {
    const row = byId.get(id);
    return { name: row?.labels.public_name ?? row?.name ?? "", resources: [id] };
  };
  const members = ({ resources = [], selector }: Component) =>
    [...resources.map(nameOf), selector].filter(Boolean).join(", ");
  return (
    <>
      {components.map((component, index) => (
        // biome-ignore lint/suspicious/noArrayIndexKey: a component has no id, and its name changes while it is typed
        <FieldRow key={index}>
          <TextField
            label={`Public name of ${members(component)}`}
            value={component.name}
            onChange={({ target }) => onChange(components.with(index, { ...component, name: target.value }))}
            required
          />
          <button
            type="button"
            className="icon-button"
            aria-label={`Remove ${component.name}`}
            onClick={() => onChange(components.toSpliced(index, 1))}
          >
            <X />
          </button>
        </FieldRow>
      ))}
      <ResourcePicker
        label="Add a resource"
        ids={[]}
        onChange={(ids) => onChange([...components, ...ids.map(componentOf)])}
      />
    </>
  );
}

export function PageForm({ object, close }: EditorProps<PageSettings>) {
  const [components, setComponents] = useState(object?.components ?? []);
  const [zone, setZone] = useState(
    object ? (object.time_zone ?? "UTC") : Intl.DateTimeFormat().resolvedOptions().timeZone,
  );
  const settings = (field: ReadField) => ({
    title: field("title") || undefined,
    description: field("description") || undefined,
    selector: field("selector") || undefined,
    components: components.length > 0 ? components : undefined,
    time_zone: zone.trim() || undefined,
  });
  return (
    <ObjectForm
      kind={PAGE_KIND}
      object={object}
      close={close}
      settings={settings}
      nameHint="Its address is /status/NAME."
    >
      <FieldRow>
        <TextField label="Title" name="title" placeholder="Shop status" defaultValue={object?.title} />
        <Combobox label="Time zone" options={Intl.supportedValuesOf("timeZone")} value={zone} onChange={setZone} />
      </FieldRow>
      <TextField label="Description" name="description" defaultValue={object?.description} />
      <FieldGroup title="What everyone can see">
        <Components components={components} onChange={setComponents} />
        <SelectorField
          label="Add all resources with these labels"
          name="selector"
          hint="Each is shown under its label public_name, or else its name. To name one that you cannot label, add it above."
          placeholder="public=yes"
          defaultValue={object?.selector}
        />
      </FieldGroup>
    </ObjectForm>
  );
}
