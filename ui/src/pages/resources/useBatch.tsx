import { useEffect, useRef, useState } from "react";
import { writeCount } from "../../api/client";
import { count, number } from "../../base/format";
import { ShowMore } from "../../components/analysis/parts";
import { Table, Warning } from "../../components/layout";
import { showToast } from "../../components/toasts";
import { withCode } from "../../components/withCode";
import { type Failure, runBatch } from "./batch";

const INITIAL_FAILURES = 20;

/** Runs batches for a dialog, and renders their progress and failures. Closing the dialog stops the batch. */
export function useBatch<T>(pastTense: string, nameOf: (item: T) => string) {
  const [progress, setProgress] = useState<{ finished: number; total: number }>();
  const [report, setReport] = useState<{ summary: string; failures: Failure<T>[] }>();
  const running = useRef<AbortController>(undefined);
  useEffect(() => () => running.current?.abort(), []);

  /** Returns the items that did not succeed. */
  const run = async (items: T[], apply: (item: T) => Promise<unknown>): Promise<T[]> => {
    running.current = new AbortController();
    const { signal } = running.current;
    const total = items.length;
    setReport(undefined);
    setProgress({ finished: 0, total });
    const failures = await runBatch(items, apply, signal, (finished) => setProgress({ finished, total }));
    setProgress(undefined);
    writeCount.set(writeCount.get() + 1);
    const summary = `${pastTense} ${number(total - failures.length)} of ${count(total, "resource")}.`;
    if (failures.length === 0) showToast({ text: `${pastTense} ${count(total, "resource")}.` });
    else if (signal.aborted) showToast({ text: `Stopped. ${summary}`, isError: true });
    else setReport({ summary, failures });
    return failures.map(({ item }) => item);
  };

  const status = (
    <>
      {progress && (
        <progress className="full-width" aria-label="Progress" value={progress.finished} max={progress.total} />
      )}
      {report && (
        <>
          <Warning>{report.summary} These remain:</Warning>
          <ShowMore all={[...report.failures.entries()]} initial={INITIAL_FAILURES}>
            {(rows) => (
              <Table
                rows={rows}
                id={([index]) => index}
                columns={[
                  { name: "Resource", cell: ([, { item }]) => <span className="batch-item">{nameOf(item)}</span> },
                  { name: "Reason", kind: "wide", cell: ([, { reason }]) => withCode(reason) },
                ]}
              />
            )}
          </ShowMore>
        </>
      )}
    </>
  );
  return { run, status, hasFailures: report !== undefined };
}
