// The shipped service profiles, and those that users have added or adjusted.

import { useState } from "react";
import { stringify } from "yaml";
import { type ConfigObject, type Kind, settingsOf, useObjects } from "../../api/objects";
import { SelectField, TextAreaField, TextField } from "../../components/fields";
import { Card, Dialog, Hint, QueryView, Table } from "../../components/layout";
import { type EditorProps, ObjectForm } from "../../components/objects/ObjectForm";
import { ObjectList } from "../../components/objects/ObjectList";
import YamlEditor from "../../components/objects/YamlEditor";
import type { ReadField } from "../../components/toasts";

interface Profile extends ConfigObject {
  title?: string;
  adjusts?: string;
  pushed?: boolean;
  limits?: Record<string, number | string>;
  resources?: { kind: string }[];
}

const PROFILES: Kind = { plural: "profiles", noun: "profile" };
const SHIPPED: Kind = { plural: "shipped-profiles", noun: "shipped profile" };
/** They change only with an upgrade. */
const SHIPPED_REFRESH_SECONDS = 3600;
const SERIES = { "": "Scrape jobs that ask for it", pushed: "All series, also from OTLP and remote write" };
const HELP =
  "A profile turns the series of an exporter into resources with health. Adjust the limits of a shipped one, or add your own as YAML.";

function AdjustmentForm({ object, close }: EditorProps<Profile>) {
  const shipped = useObjects<Profile>(SHIPPED, SHIPPED_REFRESH_SECONDS).data ?? [];
  const own = useObjects<Profile>(PROFILES).data?.filter(({ resources }) => resources) ?? [];
  const all = [...own, ...shipped];
  const [adjusts, setAdjusts] = useState(object?.adjusts ?? object?.name ?? "");
  const base = all.find(({ name }) => name === adjusts);
  // Without the profile, as while it loads, a save must not drop the existing limits.
  const limits = Object.keys((base ?? object)?.limits ?? {});
  const settings = (field: ReadField) => {
    const changed = limits.filter((name) => field(`limit-${name}`) !== "");
    return {
      adjusts,
      pushed: field("series") === "pushed" || undefined,
      limits: Object.fromEntries(changed.map((name) => [name, Number(field(`limit-${name}`))])),
    };
  };
  return (
    <ObjectForm kind={PROFILES} {...{ object, close, settings }} nameHint="Such as shop-haproxy.">
      <SelectField
        label="Profile to adjust"
        options={{ "": "Choose a profile", ...Object.fromEntries(all.map(({ name, title }) => [name, title ?? name])) }}
        value={adjusts}
        onChange={(event) => setAdjusts(event.target.value)}
        required
      />
      {limits.map((name) => (
        <TextField
          key={`${adjusts} ${name}`}
          label={name}
          name={`limit-${name}`}
          type="number"
          step="any"
          placeholder={base?.limits?.[name]?.toString()}
          defaultValue={object?.limits?.[name]}
        />
      ))}
      <SelectField label="Applies to" name="series" options={SERIES} defaultValue={object?.pushed ? "pushed" : ""} />
    </ObjectForm>
  );
}

function ProfileForm(props: EditorProps<Profile>) {
  return props.object?.resources ? <YamlEditor kind={PROFILES} {...props} /> : <AdjustmentForm {...props} />;
}

const describeKinds = ({ resources = [] }: Profile) => resources.map(({ kind }) => kind).join(", ");

function describe(profile: Profile): string {
  if (profile.resources) return `Defines ${describeKinds(profile)}`;
  const limits = Object.entries(profile.limits ?? {}).map(([name, value]) => `${name} ${value}`);
  return [`Adjusts ${profile.adjusts ?? profile.name}`, ...limits].join(", ");
}

function ShippedProfiles() {
  const query = useObjects<Profile>(SHIPPED, SHIPPED_REFRESH_SECONDS);
  const [viewed, setViewed] = useState<Profile>();
  const view = (profile: Profile) => (
    <span className="tools row-actions">
      <button type="button" aria-label={`View shipped profile ${profile.name}`} onClick={() => setViewed(profile)}>
        View
      </button>
    </span>
  );
  return (
    <Card title="Shipped profiles">
      <QueryView query={query}>
        {(profiles) => (
          <Table
            rows={profiles}
            id={({ name }) => name}
            emptyText="This version ships no profiles."
            columns={[
              { name: "Name", cell: ({ name }) => <b>{name}</b> },
              { name: "Product", cell: ({ title }) => title },
              { name: "Kinds of resource", kind: "wide", cell: describeKinds },
              { name: "Actions", cell: view },
            ]}
          />
        )}
      </QueryView>
      {viewed && (
        <Dialog title={viewed.name} close={() => setViewed(undefined)} wide>
          <div className="form">
            <Hint>To replace this profile, add an edited copy as YAML, with the same name.</Hint>
            <TextAreaField label="Definition" rows={20} value={stringify(settingsOf(viewed))} readOnly />
          </div>
        </Dialog>
      )}
    </Card>
  );
}

export default function Profiles() {
  return (
    <>
      <ObjectList<Profile>
        isPage
        kind={PROFILES}
        help={HELP}
        columns={[{ name: "Content", kind: "wide", cell: describe }]}
        Editor={ProfileForm}
      />
      <ShippedProfiles />
    </>
  );
}
