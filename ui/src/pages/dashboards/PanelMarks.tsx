// The marks beside a panel's title, which open its description and the notes of its import.

import { Info, TriangleAlert } from "lucide-react";
import { useState } from "react";
import { Dialog } from "../../components/layout";
import { interpolateText, type Scope } from "./interpolate";
import type { Panel } from "./model";

export function PanelMarks({ panel, title, scope }: { panel: Panel; title: string; scope: Scope }) {
  const [isOpen, setOpen] = useState(false);
  const notes = [...new Set(panel.notes)];
  const description = interpolateText(panel.description ?? "", scope);
  const hasNotes = notes.length > 0;
  if (!hasNotes && !description) return null;
  return (
    <>
      <button
        type="button"
        className={hasNotes ? "plain panel-mark has-notes" : "plain panel-mark"}
        aria-label={hasNotes ? `${title} differs from the original` : `About ${title}`}
        title={hasNotes ? notes.join("\n") : description}
        onClick={() => setOpen(true)}
      >
        {hasNotes ? <TriangleAlert /> : <Info />}
        {hasNotes && <span>Differs from the original</span>}
      </button>
      {isOpen && (
        <Dialog title={title} close={() => setOpen(false)}>
          <div className="panel-notes">
            {description && <p className="text">{description}</p>}
            {hasNotes && <h3>Differences from the original</h3>}
            {hasNotes && (
              <ul>
                {notes.map((note) => (
                  <li key={note}>{note}</li>
                ))}
              </ul>
            )}
          </div>
        </Dialog>
      )}
    </>
  );
}
