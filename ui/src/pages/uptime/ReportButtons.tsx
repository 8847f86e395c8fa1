// Downloads or prints the node's report, which has a row for each resource and explains how uptime is counted.

import { Download, Printer } from "lucide-react";
import { ROOT } from "../../api/client";
import { downloadReport } from "../../api/reports";
import { buildUrl, type QueryParams } from "../../base/url";
import { TIME_ZONE } from "../../components/RangeSelect";
import { runAction, showToast } from "../../components/toasts";
import type { ReportPeriod } from "./period";

type Format = "html" | "csv";

export function ReportButtons({ period, labels }: { period: ReportPeriod; labels: string }) {
  const terms: QueryParams = { ...period.terms, labels, time_zone: TIME_ZONE };
  const path = (format: Format) => buildUrl("/api/v1/uptime/report", { ...terms, format });
  const save = (format: Format) => downloadReport(path(format), `uptime-${period.value.replace(/\W+/g, "-")}`, format);
  const print = () => {
    // The report may neither be framed nor run scripts, so this page opens its print dialog.
    const report = window.open(ROOT + path("html"));
    if (report) report.addEventListener("load", () => report.document.contentType === "text/html" && report.print());
    else showToast({ text: "The browser blocked the report. Allow pop-ups, or download it.", isError: true });
  };
  return (
    <>
      <button type="button" aria-label="Download report" onClick={() => runAction(() => save("html"))}>
        <Download /> Report
      </button>
      <button type="button" aria-label="Download CSV" onClick={() => runAction(() => save("csv"))}>
        <Download /> CSV
      </button>
      <button type="button" onClick={print}>
        <Printer /> Print
      </button>
    </>
  );
}
