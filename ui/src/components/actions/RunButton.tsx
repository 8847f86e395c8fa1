import { ACTIONS } from "../../api/actions";
import type { Action } from "../../api/schemas";
import { encodeSegment } from "../../base/url";
import { Hint, StatList } from "../layout";
import { ResourceName } from "../ResourceName";
import { Confirm } from "./Confirm";
import { displayWord } from "./Runs";

const MODE_EFFECTS: Record<string, string> = {
  dry_run: "Shows the plan and changes nothing",
  approve: "Runs once another person approves",
  auto: "Runs now, without approval",
};

export function RunButton({ action: { name, description, kind, mode }, target }: { action: Action; target?: string }) {
  return (
    <Confirm
      label={`Run ${name}`}
      title={`Run ${name}`}
      path={`${ACTIONS}/${encodeSegment(name)}/runs`}
      body={target ? { resources: [target] } : {}}
      done={`Requested ${name}.`}
    >
      {description && <Hint>{description}</Hint>}
      <StatList
        all={[
          ["Action", name, kind],
          // Names need not be unique, so the id is shown too.
          ["Target", target ? <ResourceName key="" id={target} /> : "None", target],
          ["Mode", displayWord(mode), MODE_EFFECTS[mode]],
        ]}
      />
    </Confirm>
  );
}
