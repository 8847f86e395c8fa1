// The units of metric values, by their Grafana identifiers.

/** A multiple of a unit, and the text after a number of those. */
type Multiple = [size: number, suffix: string];

interface Unit {
  /** From the smallest to the largest. The one of size 1, if any, is the unit of the query. */
  multiples: Multiple[];
  prefix?: string;
  /** Values are round in powers of two, or on the clock. Default: in powers of ten. */
  base?: "binary" | "time";
}

const plain = (suffix: string, size = 1): Unit => ({ multiples: [[size, suffix]] });

/** `own` is the index of the query's unit among the suffixes. */
const powers = (step: number, suffixes: string[], own = 0): Unit => ({
  multiples: suffixes.map((suffix, n) => [step ** (n - own), suffix]),
  base: step === 1024 ? "binary" : undefined,
});
const prefixed = (prefixes: string[], symbol: string) => prefixes.map((prefix) => ` ${prefix}${symbol}`);
const SI = ["", "k", "M", "G", "T", "P"];
const decimal = (symbol: string, own = 0) => powers(1000, prefixed(SI, symbol), own);
const fractional = (symbol: string, own = 0) => powers(1000, prefixed(["µ", "m", ...SI], symbol), own + 2);
const binary = (symbol: string, own = 0) => powers(1024, prefixed(["", "Ki", "Mi", "Gi", "Ti", "Pi"], symbol), own);
const counted = (suffix = "") =>
  powers(
    1000,
    SI.map((prefix) => `${prefix && ` ${prefix}`}${suffix}`),
  );

const NANOSECONDS = { ns: 1, µs: 1e3, ms: 1e6, s: 1e9, min: 6e10, h: 3.6e12, d: 8.64e13 };
const time = (own: keyof typeof NANOSECONDS): Unit => ({
  multiples: Object.entries(NANOSECONDS).map(([name, size]) => [size / NANOSECONDS[own], ` ${name}`]),
  base: "time",
});

const NUMBER = counted();
const DEFINITIONS: [names: string, unit: Unit][] = [
  [" short sishort", NUMBER],
  ["none locale string", plain("")],
  ["percent", plain(" %")],
  ["percentunit", plain(" %", 0.01)],
  ["humidity", plain(" %H")],
  ["bytes", binary("B")],
  ["bits", binary("bit")],
  ["decbytes", decimal("B")],
  ["decbits", decimal("bit")],
  ["Bps binBps", binary("B/s")],
  ["bps", decimal("bit/s")],
  ["binbps", binary("bit/s")],
  ...["K", "M", "G", "T"].flatMap((letter, n): [string, Unit][] => [
    [`${letter.toLowerCase()}bytes`, binary("B", n + 1)],
    [`dec${letter.toLowerCase()}bytes`, decimal("B", n + 1)],
    [`${letter}iBs`, binary("B/s", n + 1)],
    [`${letter}Bs`, decimal("B/s", n + 1)],
    [`${letter}bits`, decimal("bit/s", n + 1)],
  ]),
  ["ns", time("ns")],
  ["µs us", time("µs")],
  ["ms dtdurationms clockms", time("ms")],
  ["s dtdurations dthms dtdhms clocks", time("s")],
  ["m", time("min")],
  ["h", time("h")],
  ["d", time("d")],
  ["ops reqps iops pps eps cps rps wps mps recps rowsps", counted("/s")],
  ["opm reqpm cpm rpm wpm epm mpm recpm rowspm", counted("/min")],
  ["hertz", decimal("Hz")],
  ["rotrpm", plain(" rpm")],
  ["celsius", plain(" °C")],
  ["fahrenheit", plain(" °F")],
  ["kelvin", plain(" K")],
  ["watt", fractional("W")],
  ["kwatt", fractional("W", 1)],
  ["watth", fractional("Wh")],
  ["kwatth", fractional("Wh", 1)],
  ["joule", fractional("J")],
  ["volt", fractional("V")],
  ["amp", fractional("A")],
  ["currencyUSD", { ...NUMBER, prefix: "$" }],
  ["currencyEUR", { ...NUMBER, prefix: "€" }],
  ["currencyGBP", { ...NUMBER, prefix: "£" }],
];
const UNITS = new Map(DEFINITIONS.flatMap(([names, unit]) => names.split(" ").map((name) => [name, unit])));

const BOOLEANS = new Map([
  ["bool", ["False", "True"]],
  ["bool_yes_no", ["No", "Yes"]],
  ["bool_on_off", ["Off", "On"]],
]);

/** Any other unit is written after the number. */
function unitNamed(name: string): Unit {
  const known = UNITS.get(name);
  if (known) return known;
  if (name.startsWith("prefix:")) return { ...plain(""), prefix: name.slice("prefix:".length) };
  return plain(` ${name.replace(/^(suffix|si|count): ?/, "")}`);
}

const significant = new Intl.NumberFormat("en", { maximumSignificantDigits: 3, signDisplay: "negative" });
const precise = new Intl.NumberFormat("en", { maximumSignificantDigits: 10, signDisplay: "negative" });
const dateFormat = new Intl.DateTimeFormat("en-GB", { dateStyle: "medium", timeStyle: "short" });

/** Formats the units whose values are words or dates. The latter are in Unix milliseconds. */
function asText(value: number, name: string): string | undefined {
  if (name.startsWith("dateTime")) return Math.abs(value) < 8e15 ? dateFormat.format(value) : "–";
  return BOOLEANS.get(name)?.[value === 0 ? 0 : 1];
}

/** Returns the multiples that do not exceed the value, the largest first. Zero has the unit of the query. */
function multiplesFor(value: number, { multiples }: Unit): Multiple[] {
  const fitting = multiples.filter(([size]) => size <= (Math.abs(value) || 1) * (1 + 1e-9));
  return fitting.length > 0 ? fitting.reverse() : multiples.slice(0, 1);
}

/** Times stay in the smaller unit until they reach this many of the larger one, as in "90 s" and "36 h". */
const MIN_AMOUNTS: Record<string, number> = { " min": 10, " h": 2, " d": 2 };

/** Formats a metric value with three significant digits, unless `decimals` is given. */
export function formatValue(value: number | null | undefined, name = "", decimals?: number): string {
  if (value === null || value === undefined || !Number.isFinite(value)) return "–";
  const text = asText(value, name);
  if (text) return text;
  const unit = unitNamed(name);
  const isCount = unit.multiples[1]?.[1].split("/")[0] === " k" && Number.isInteger(value) && Math.abs(value) < 100_000;
  const fits = ([size, suffix]: Multiple) =>
    size === 1 || (!isCount && Math.abs(value) >= size * (MIN_AMOUNTS[suffix] ?? 0));
  const [size, suffix] = multiplesFor(value, unit).find(fits) ?? [1, ""];
  const amount = value / size;
  const digits = decimals ?? (Math.abs(amount) >= 1000 ? 0 : undefined);
  const number =
    digits === undefined
      ? significant.format(amount)
      : amount.toLocaleString("en", { minimumFractionDigits: digits, maximumFractionDigits: digits });
  return `${unit.prefix ?? ""}${number}${suffix}`;
}

/** Formats the value of a tick without rounding, in the largest multiple that needs at most two decimals. */
export function formatTick(value: number, name = ""): string {
  if (BOOLEANS.has(name) && value !== 0 && value !== 1) return "";
  const unit = unitNamed(name);
  const multiples = multiplesFor(value, unit);
  const steps = unit.base === "time" ? 2 : 100;
  const isShort = ([size]: Multiple) => Math.abs((steps * value) / size - Math.round((steps * value) / size)) < 1e-6;
  const [size, suffix] = multiples.find(isShort) ?? multiples.at(-1) ?? [1, ""];
  return asText(value, name) ?? `${unit.prefix ?? ""}${precise.format(value / size)}${suffix}`;
}

export const isBinary = (name: string): boolean => unitNamed(name).base === "binary";

/** Returns the round distances between ticks in ascending order, unless those are the decimal ones. */
export function tickSteps(name: string): number[] | undefined {
  const { base, multiples } = unitNamed(name);
  if (base === "binary") return Array.from({ length: 74 }, (_, n) => 2 ** (n - 10));
  if (base !== "time") return undefined;
  const clock = [1, 2, 5, 10, 15, 30];
  const amounts: Record<string, number[]> = { " s": clock, " min": clock, " h": [1, 2, 3, 6, 12] };
  const others = [1, 2, 5, 10, 20, 50, 100, 200, 500];
  const steps = multiples.flatMap(([size, suffix]) =>
    (amounts[suffix] ?? (suffix === " d" ? [...others, 1e3, 5e3, 1e4, 1e5] : others)).map((amount) => amount * size),
  );
  // uPlot skips a step with too many decimals, such as 100 * 1e-6, which is 0.00009999999999999999.
  return steps.map((step) => Number(step.toPrecision(12)));
}
