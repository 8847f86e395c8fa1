import type { DoctorReport, DoctorResult } from "../../api/schemas";
import { useQuery } from "../../api/useQuery";
import { number } from "../../base/format";
import { HealthIcon, ResourceLink } from "../../components/health";
import { Card, Hint, QueryView, StatList, Table } from "../../components/layout";
import { Snippet } from "../../components/Snippet";
import { withCode } from "../../components/withCode";

function Finding({ check: { title, summary, examples, affected, fix } }: { check: DoctorResult }) {
  return (
    <li>
      <p className="tools">
        <HealthIcon health="WARNING" />
        <b>{title}</b>
        <span>{withCode(summary)}</span>
      </p>
      {[...new Set(examples.map(({ detail }) => detail))].map((detail) => (
        <p key={detail} className="tools">
          {examples
            .filter((one) => one.detail === detail)
            .map(({ resource_id: id, subject }) =>
              id ? (
                <ResourceLink key={`${id} ${subject}`} id={id} name={subject === id ? undefined : subject} />
              ) : (
                <span key={subject}>{subject}</span>
              ),
            )}
          <span className="muted">{withCode(detail)}</span>
        </p>
      ))}
      {examples.length > 0 && affected > examples.length && <Hint>and {number(affected - examples.length)} more</Hint>}
      {fix && (
        <p>
          <b>Fix:</b> {withCode(fix.text)}
        </p>
      )}
      {fix?.command && <Snippet name={`${title}: command`} text={fix.command} hidesName />}
      {fix?.yaml && <Snippet name={`${title}: configuration`} text={fix.yaml.trimEnd()} hidesName />}
    </li>
  );
}

function Report({ report: { score, checks } }: { report: DoctorReport }) {
  const having = (status: string) => checks.filter((one) => one.status === status);
  const [failed, passed, skipped] = [having("failed"), having("passed"), having("not_examined")];
  return (
    <>
      <section className="card" aria-label="Summary">
        <StatList
          all={[
            ["Score", `${score} of 100`, "counts only the examined checks"],
            ["Blind spots", failed.length],
            ["Passed", passed.length],
            ["Not examined", skipped.length],
          ]}
        />
      </section>
      <Card title="Blind spots">
        {failed.length === 0 ? (
          <Hint>None found. Come back after you change checks or alert routes.</Hint>
        ) : (
          <ul className="findings">
            {failed.map((check) => (
              <Finding key={check.name} check={check} />
            ))}
          </ul>
        )}
      </Card>
      <Card title="Other checks">
        <Table
          rows={[...passed, ...skipped]}
          id={({ name }) => name}
          emptyText="Every check found a blind spot."
          columns={[
            { name: "Check", cell: ({ title }) => title },
            { name: "Result", cell: ({ status }) => status.replace("_", " ") },
            { name: "Details", kind: "wide", cell: ({ summary }) => withCode(summary) },
          ]}
        />
      </Card>
    </>
  );
}

/** The blind spots of the monitoring set-up, each with its fix. */
export function Doctor() {
  const query = useQuery<DoctorReport>("/api/v1/analysis/doctor", 300);
  return <QueryView query={query}>{(report) => <Report report={report} />}</QueryView>;
}
