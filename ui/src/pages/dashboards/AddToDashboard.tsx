// Saves a query from Explore as a panel of an existing or a new dashboard.

import { useState } from "react";
import { useLocation } from "wouter";
import type { ListedDashboard } from "../../api/schemas";
import { usePermissions } from "../../api/session";
import { useQuery } from "../../api/useQuery";
import { buildUrl, encodeSegment, useQueryParams } from "../../base/url";
import { SelectField, TextField } from "../../components/fields";
import { timeParams } from "../../components/timeRange";
import { type ReadField, showToast } from "../../components/toasts";
import type { Scope } from "./interpolate";
import type { Panel } from "./model";
import { PanelDialog } from "./PanelDialog";
import { appendPanel, createDashboard } from "./storage";
import { TEMPLATES } from "./templates";

const NO_VARIABLES: Scope = new Map();

/** Returns the titles of the dashboards that the user may change, by name. */
function writableTitles(saved: ListedDashboard[], canWriteTemplates: boolean): Record<string, string> {
  const own = saved.filter(({ managed_by }) => managed_by === "api");
  const templates = Object.entries(canWriteTemplates ? TEMPLATES : {})
    .map(([name, { title }]) => ({ name, title }))
    .filter(({ name }) => !saved.some((one) => one.name === name));
  return Object.fromEntries([...own, ...templates].map(({ name, title }) => [name, title || name]));
}

export function AddToDashboard({ panel, close }: { panel: Panel; close: () => void }) {
  const { data: saved = [], failure } = useQuery<ListedDashboard[]>("/api/v1/dashboards", 30);
  const { caller, canWriteAll } = usePermissions();
  const [parameters] = useQueryParams();
  const [, navigate] = useLocation();
  const [chosen, setChosen] = useState("");
  const open = (name: string) => navigate(buildUrl(`/dashboards/${encodeSegment(name)}`, timeParams(parameters)));
  const add = async (added: Panel, field: ReadField) => {
    if (chosen) {
      const { isSaved } = await appendPanel(chosen, added);
      showToast({ text: isSaved ? "Panel added." : "Panel added to your unsaved changes." });
      open(chosen);
    } else {
      open(await createDashboard({ title: field("dashboard"), panels: [added] }, caller?.selector));
      showToast({ text: "Dashboard created." });
    }
  };
  return (
    <PanelDialog title="Add to dashboard" action="Add" panel={panel} scope={NO_VARIABLES} onApply={add} close={close}>
      <SelectField
        label="Dashboard"
        value={chosen}
        options={{ "": "New dashboard", ...writableTitles(saved, canWriteAll) }}
        onChange={({ target }) => setChosen(target.value)}
        error={failure?.message}
      />
      {!chosen && <TextField label="Dashboard title" name="dashboard" required maxLength={200} />}
    </PanelDialog>
  );
}
