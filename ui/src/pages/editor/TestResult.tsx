import type { CheckTest } from "../../api/schemas";
import { formatValue, unitOf } from "../../base/format";
import { readableName } from "../../base/titles";
import { HealthLabel } from "../../components/health";
import { withCode } from "../../components/withCode";

export function TestResult({ result: { health_status: health, reason, metrics } }: { result: CheckTest }) {
  const duration = metrics.duration_ms;
  return (
    <div className={`test-result ${health}`}>
      <p className="tools">
        <b>
          <HealthLabel health={health} />
        </b>
        {duration !== undefined && <span>after {formatValue(duration, unitOf("duration_ms"))}</span>}
      </p>
      {reason && <p>{withCode(reason)}</p>}
      {Object.keys(metrics).length > 0 && (
        <details>
          <summary>Metrics</summary>
          <p className="tools">
            {Object.entries(metrics).map(([name, value]) => (
              <span key={name} className="chip">
                {readableName(name)}: {formatValue(value, unitOf(name))}
              </span>
            ))}
          </p>
        </details>
      )}
    </div>
  );
}
