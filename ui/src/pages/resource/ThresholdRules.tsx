import type { Threshold } from "../../api/types";
import { FieldRow, TextField } from "../../components/fields";

interface Props {
  limit: Threshold;
  change: (changes: Threshold) => void;
}

/** The fields of a threshold that depend on time: its duration, the forecast rule and the adaptive limit. */
export function ThresholdRules({ limit, change }: Props) {
  return (
    <FieldRow>
      <TextField
        label="Must last for"
        hint="The time before the health changes, such as 10m."
        placeholder="0s"
        value={limit.for ?? ""}
        onChange={({ target }) => change({ for: target.value.trim() || undefined })}
      />
      <TextField
        label="Exhausted within"
        hint="Warns if forecast to reach 100 %, or else the critical level, within this time, such as 7d."
        placeholder="off"
        value={limit.exhausted_within ?? ""}
        onChange={({ target }) => change({ exhausted_within: target.value.trim() || undefined })}
      />
      <TextField
        label="Adaptive floor"
        hint="Warns if unusual, and this far from the expected value. Needs a critical level and a duration."
        type="number"
        step="any"
        min={0}
        placeholder="off"
        value={limit.adaptive?.floor ?? ""}
        onChange={({ target }) => change({ adaptive: target.value ? { floor: Number(target.value) } : undefined })}
      />
    </FieldRow>
  );
}
