// The page that adds, edits or shows one rule, beside its preview.

import { useState } from "react";
import { Link, useLocation } from "wouter";
import { stringify } from "yaml";
import { saveObject, useObjects } from "../../api/objects";
import { usePermissions } from "../../api/session";
import { useQueryParams } from "../../base/url";
import { Combobox } from "../../components/Combobox";
import { FieldRow, SelectField } from "../../components/fields";
import { useLogStores } from "../../components/Logs";
import { Card, Empty, Heading, Hint, QueryView } from "../../components/layout";
import { Owner } from "../../components/objects/Owner";
import { SelectorField } from "../../components/SelectorField";
import { Form, showToast } from "../../components/toasts";
import { LogRulePreview } from "./LogRule";
import {
  type Draft,
  logType,
  RULE_GROUPS,
  type Rule,
  type RuleGroup,
  ruleName,
  rulesOf,
  toDraft,
  toRule,
  withRule,
} from "./model";
import { RuleFields } from "./RuleFields";
import { RulePreview } from "./RulePreview";
import "../../styles/alerts.css";

interface SavedRule {
  group: RuleGroup;
  rule: Rule;
  index: number;
}

/** Neither groups nor rules need unique names, so `file` and `expr` or `index` choose among those that share one. */
function findRule(groups: RuleGroup[], parameters: URLSearchParams): SavedRule | undefined {
  const file = parameters.get("file");
  const named = groups
    .filter(({ name, declared_in }) => name === parameters.get("group") && (!file || declared_in === file))
    .flatMap((group) => rulesOf(group).map((rule, index) => ({ group, rule, index })))
    .filter(({ rule }) => ruleName(rule) === parameters.get("rule"));
  const isMeant = ({ rule, index }: SavedRule) =>
    `${index}` === parameters.get("index") || rule.expr === parameters.get("expr");
  return named.find(isMeant) ?? named[0];
}

function validate({ expr, labels, severity, isAlert }: Draft): void {
  if (!expr.trim()) throw new Error("Enter a query.");
  const names = [...labels.map(({ name }) => name.trim()), ...(isAlert && severity ? ["severity"] : [])];
  const repeated = names.find((name, index) => names.indexOf(name) < index);
  if (repeated) throw new Error(`The label ${repeated} is set twice. Remove one.`);
}

function Preview(props: { rule: Rule; group: Partial<RuleGroup> }) {
  return logType(props.group) ? <LogRulePreview {...props} /> : <RulePreview {...props} />;
}

/** `groups` are those that the user can add a rule to. */
function RuleForm({ saved, groups }: { saved?: SavedRule; groups: RuleGroup[] }) {
  const { canReadAll, canConfigure } = usePermissions();
  const [parameters] = useQueryParams();
  const [, navigate] = useLocation();
  const [draft, setDraft] = useState(() =>
    toDraft(saved?.rule ?? { expr: parameters.get("expr") ?? "", for: "5m", labels: { severity: "warning" } }),
  );
  const [enteredGroup, setEnteredGroup] = useState(parameters.get("group") ?? "");
  const [scope, setScope] = useState("");
  const defaultGroup = draft.name.trim().replace(/[^\w.:@-]+/g, "-");
  const groupName = enteredGroup.trim() || defaultGroup;
  const group = saved?.group ?? groups.find(({ name }) => name === groupName);
  const rule = toRule(draft);
  const stores = useLogStores() ?? [];
  const [storeName, setStoreName] = useState("");
  // All rules of a group have the same data source.
  const store = group ? undefined : stores.find(({ name }) => name === storeName);
  const source = store ? { type: store.type, log_store: store.name } : {};

  const submit = async () => {
    validate(draft);
    const settings = {
      ...withRule(group, rule, saved?.index),
      ...source,
      scope: (group ? group.scope : scope.trim()) || undefined,
    };
    showToast(await saveObject(RULE_GROUPS, groupName, settings, group));
    navigate("/rules");
  };
  const cancel = (
    <Link href="/rules" className="button">
      Cancel
    </Link>
  );
  return (
    <div className="rule-editor">
      <Card title={saved ? `Rule in the group ${groupName}` : "Rule"} tools={group && <Owner object={group} />}>
        <Form action="Save" submit={submit} buttons={cancel}>
          {!group && stores.length > 0 && (
            <SelectField
              label="Data source"
              options={{ "": "Metrics", ...Object.fromEntries(stores.map(({ name }) => [name, `Log store ${name}`])) }}
              value={storeName}
              onChange={({ target }) => setStoreName(target.value)}
            />
          )}
          <RuleFields
            draft={draft}
            logType={logType(group ?? source)}
            change={(changes) => setDraft((before) => ({ ...before, ...changes }))}
          />
          {!saved && (
            <FieldRow>
              <Combobox
                label="Group"
                placeholder={defaultGroup}
                options={groups.map(({ name }) => name)}
                hint={
                  group ? "The rule is added to this group." : "Creates a group, unless you choose an existing one."
                }
                value={enteredGroup}
                onChange={setEnteredGroup}
              />
              {canReadAll && !group && (
                <SelectorField
                  label={canConfigure ? "Team (optional)" : "Team"}
                  hint="The rule then reads only this team's series."
                  required={!canConfigure}
                  value={scope}
                  onChange={setScope}
                />
              )}
            </FieldRow>
          )}
        </Form>
      </Card>
      <Preview rule={rule} group={group ?? { scope, ...source }} />
    </div>
  );
}

function ReadOnlyRule({ group, rule, index }: SavedRule) {
  return (
    <div className="rule-editor">
      <Card title={`Rule in the group ${group.name}`} tools={<Owner object={group} />}>
        {group.managed_by === "api" ? (
          <Hint>Your role does not allow you to change this rule.</Hint>
        ) : (
          <Hint>
            This rule is read-only here. Change it where it is declared:{" "}
            <code>{group.declared_in ?? group.managed_by}</code>
          </Hint>
        )}
        <pre>{stringify(group.rules?.[index], { lineWidth: 0 })}</pre>
      </Card>
      <Preview rule={rule} group={group} />
    </div>
  );
}

function Content({ groups }: { groups: RuleGroup[] }) {
  const { canEdit, canWrite } = usePermissions();
  const [parameters] = useQueryParams();
  // A snapshot, so that the node rejects the save after a concurrent change.
  const [saved] = useState(() => findRule(groups, parameters));
  const isEditable = (group: RuleGroup) => group.managed_by === "api" && canEdit(group);
  const back = (
    <Link href="/rules" className="button">
      Show all rules
    </Link>
  );
  if (saved && !isEditable(saved.group)) return <ReadOnlyRule {...saved} />;
  if (!saved && parameters.get("rule"))
    return (
      <Empty title="There is no such rule" action={back}>
        It may have been renamed or deleted.
      </Empty>
    );
  if (!canWrite) return <Empty title="Only operators and admins can add rules" action={back} />;
  return <RuleForm saved={saved} groups={groups.filter(isEditable)} />;
}

export default function RuleEditor() {
  const { caller } = usePermissions();
  const [parameters] = useQueryParams();
  const query = useObjects<RuleGroup>(RULE_GROUPS, Infinity);
  return (
    <>
      <Heading title={parameters.get("rule") || "Add rule"} />
      <QueryView query={caller ? query : {}}>{(groups) => <Content key={`${parameters}`} groups={groups} />}</QueryView>
    </>
  );
}
