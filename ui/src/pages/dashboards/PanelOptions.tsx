// The common options in the form of a panel. The others stay as they are, and are edited in the dashboard's JSON.

import { REDUCERS, type Reducer } from "../../components/chart/reduce";
import type { Style } from "../../components/chart/style";
import { CheckboxField, FieldRow, SelectField, TextField } from "../../components/fields";
import { GRID_COLUMNS } from "./grid";
import type { Panel, Position } from "./model";

interface Props {
  panel: Panel;
  change: (changes: Partial<Panel>) => void;
}

const WIDTHS = { 3: "1/4 width", 4: "1/3 width", 6: "1/2 width", 8: "2/3 width", 12: "Full width" };
const DRAWS = { "": "Lines", steps: "Steps", bars: "Bars", points: "Points" };
const FILLS = { "": "Automatic", 20: "Light", 50: "Medium", 100: "Solid" };
const STACKS = { "": "Off", normal: "Stacked", percent: "100 %" };
const LEGENDS = { "": "Names", last: "Last", "mean, max": "Mean and max", "min, mean, max": "Min, mean and max" };

/** Returns undefined for an object without values, because a node of version 0.4.0 does not know its key. */
const unlessEmpty = <T extends object>(options: T) =>
  Object.values(options).some((value) => value !== undefined) ? options : undefined;

const changeStyle = ({ panel, change }: Props, changes: Style) =>
  change({ style: unlessEmpty({ ...panel.style, ...changes }) });

interface NumberProps {
  label: string;
  value: number | undefined;
  onChange: (value: number | undefined) => void;
  /** Makes it a required integer within these bounds. */
  range?: [number, number];
}

function NumberField({ label, value, onChange, range }: NumberProps) {
  return (
    <TextField
      label={label}
      type="number"
      {...(range ? { min: range[0], max: range[1], required: true } : { step: "any" })}
      defaultValue={value}
      onChange={({ target }) => onChange(target.value === "" ? undefined : target.valueAsNumber)}
    />
  );
}

export function SizeFields({ panel: { position, width }, change }: Props) {
  if (!position) {
    return (
      <SelectField
        label="Width"
        value={width}
        options={WIDTHS}
        onChange={({ target }) => change({ width: Number(target.value) })}
      />
    );
  }
  const field = (label: string, key: keyof Position, range: [number, number]) => (
    <NumberField
      label={label}
      value={position[key]}
      range={range}
      onChange={(value = range[0]) => change({ position: { ...position, [key]: value } })}
    />
  );
  return (
    <>
      {field("Column", "x", [0, GRID_COLUMNS - 1])}
      {field("Row", "y", [0, 100_000])}
      {field("Width", "w", [1, GRID_COLUMNS - position.x])}
      {field("Height", "h", [1, 100])}
    </>
  );
}

function ChartFields(props: Props) {
  const { style = {}, legend = {} } = props.panel;
  const select = (label: string, key: "draw" | "stack" | "fill", options: Record<string, string>) => (
    <SelectField
      label={label}
      value={style[key] ?? ""}
      options={options}
      onChange={({ target: { value } }) =>
        changeStyle(props, { [key]: value === "" ? undefined : key === "fill" ? Number(value) : value })
      }
    />
  );
  const changeLegend = (text: string) => {
    const values = text ? (text.split(", ") as Reducer[]) : undefined;
    props.change({ legend: unlessEmpty({ ...legend, values }) });
  };
  return (
    <>
      {select("Draw as", "draw", DRAWS)}
      {select("Fill", "fill", FILLS)}
      {select("Stacking", "stack", STACKS)}
      <SelectField
        label="Summary"
        value={legend.values?.join(", ") ?? ""}
        options={LEGENDS}
        onChange={({ target }) => changeLegend(target.value)}
      />
    </>
  );
}

/** Edits the thresholds of two colours, and leaves any others. */
function ThresholdFields(props: Props) {
  const thresholds = props.panel.style?.thresholds ?? [];
  return ["orange", "red"].map((color) => {
    const own = thresholds.find((one) => one.color === color && one.value !== undefined);
    const set = (value?: number) => {
      const others = thresholds.length > 0 ? thresholds.filter((one) => one !== own) : [{ color: "green" }];
      const all = value === undefined ? others : [...others, { value, color }];
      changeStyle(props, { thresholds: all.some((one) => one.value !== undefined) ? all : undefined });
    };
    return (
      <NumberField key={color} label={color === "red" ? "Red from" : "Orange from"} value={own?.value} onChange={set} />
    );
  });
}

export function DisplayFields(props: Props) {
  const { panel, change } = props;
  const { kind, style = {}, stat } = panel;
  if (kind === "heatmap") return null;
  const hasRange = kind !== "stat" && kind !== "table";
  return (
    <div className="panel-options">
      {kind === "line" && (
        <FieldRow>
          <ChartFields {...props} />
        </FieldRow>
      )}
      <FieldRow>
        {kind !== "line" && (
          <SelectField
            label="Value"
            value={panel.reduce ?? ""}
            options={{ "": "Current", ...REDUCERS }}
            onChange={({ target }) => change({ reduce: (target.value as Reducer) || undefined })}
          />
        )}
        {hasRange && <NumberField label="Min" value={style.min} onChange={(min) => changeStyle(props, { min })} />}
        {hasRange && <NumberField label="Max" value={style.max} onChange={(max) => changeStyle(props, { max })} />}
        <ThresholdFields {...props} />
      </FieldRow>
      {kind === "stat" && (
        <CheckboxField
          label="Sparkline"
          checked={!!stat?.sparkline}
          onChange={({ target }) => change({ stat: unlessEmpty({ ...stat, sparkline: target.checked || undefined }) })}
        />
      )}
      {kind === "table" && (
        <CheckboxField
          label="One column for each label and query"
          checked={!!panel.table}
          onChange={({ target }) => change({ table: target.checked ? {} : undefined })}
        />
      )}
    </div>
  );
}
