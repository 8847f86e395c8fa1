// Loads the past values of a rule, at the finest resolution that keeps the responses small.

import { evaluateSteps, labelValues, type QueryResult, type TimeRange } from "../../api/promql";
import { selectorsOf, splitComparison } from "./expression";
import { coveredTime } from "./replay";

/** Steps of the first, coarse query, which estimates the size of the result. */
const PROBE_STEPS = 168;
/** About 3 MB of JSON. */
const SAMPLE_BUDGET = 100_000;
/** A range query has at most 11,000 steps, and a week has 10,080 minutes. */
const MIN_STEP_SECONDS = 60;
const MAX_SELECTORS = 10;

export interface Condition {
  values: QueryResult;
  threshold?: number | QueryResult;
}

export interface RuleHistory extends Condition {
  /** The result of the rule's own query. */
  matches: QueryResult;
  /** The time in milliseconds for which the rule had data to judge. */
  covered: number;
  /** The selectors that match no series in the period. */
  missing: string[];
}

/** Runs a range query whose last step is the end of the period, so that the newest samples count. */
export function evaluateUpTo(expr: string, period: TimeRange, step: number, signal: AbortSignal): Promise<QueryResult> {
  const to = Math.floor(period.to / 1000) * 1000;
  const steps = Math.floor((period.to - period.from) / 1000 / step);
  return evaluateSteps(expr, { from: to - steps * step * 1000, to }, step, signal);
}

async function evaluateFinely(expr: string, period: TimeRange, finest: number, signal: AbortSignal) {
  const probe = await evaluateUpTo(expr, period, Math.ceil((period.to - period.from) / 1000 / PROBE_STEPS), signal);
  const samples = probe.series.reduce((sum, { points, histograms = [] }) => sum + points.length + histograms.length, 0);
  const expected = (samples * probe.step) / finest;
  return evaluateUpTo(expr, period, finest * Math.max(1, Math.ceil(expected / SAMPLE_BUDGET)), signal);
}

/** `interval` is the rule's evaluation interval in seconds. The queries run in turn, as a team has few query slots. */
export async function loadHistory(
  expr: string,
  period: TimeRange,
  interval: number,
  signal: AbortSignal,
): Promise<RuleHistory> {
  const run = (query: string) => evaluateFinely(query, period, Math.max(MIN_STEP_SECONDS, Math.ceil(interval)), signal);
  const matches = await run(expr);

  const selectors = selectorsOf(expr).slice(0, MAX_SELECTORS);
  const missing: string[] = [];
  for (const selector of selectors) {
    const metrics = await labelValues("__name__", selector, period, 1, signal);
    if (metrics.length === 0) missing.push(selector);
  }

  const comparison = splitComparison(expr);
  if (!comparison) {
    // An empty result may mean that all was well, so only the inputs show whether there was data.
    const inputs = selectors.length > 0 ? await run(selectors.map((one) => `count(${one})`).join(" or ")) : matches;
    return { matches, values: matches, missing, covered: coveredTime(inputs) };
  }
  const values = await run(comparison.value);
  if (typeof comparison.threshold === "number")
    return { matches, values, threshold: comparison.threshold, missing, covered: coveredTime(values) };
  const threshold = await run(comparison.threshold);
  return { matches, values, threshold, missing, covered: Math.min(coveredTime(values), coveredTime(threshold)) };
}
