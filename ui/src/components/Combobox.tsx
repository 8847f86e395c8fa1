import * as Ariakit from "@ariakit/react";
import type { KeyboardEvent } from "react";
import { Field, type Labelled } from "./fields";

const MAX_SUGGESTIONS = 50;

export interface ComboboxProps extends Labelled {
  /** Its name in a `Form`. */
  name?: string;
  value: string;
  onChange: (value: string) => void;
  options: string[];
  /** True if the value is a list with commas, whose last item is completed. */
  isList?: boolean;
  placeholder?: string;
  required?: boolean;
}

/** A text field that suggests the options that contain its text. */
export function Combobox({ label, hint, error, value, onChange, options, isList, ...input }: ComboboxProps) {
  const store = Ariakit.useComboboxStore({ value, setValue: onChange });
  const isOpen = Ariakit.useStoreState(store, "open");
  const earlierItems = isList ? (value.match(/^.*,\s*/)?.[0] ?? "") : "";
  const typed = value.slice(earlierItems.length).trim();
  const suggestions = options
    .filter((option) => option !== typed && option.toLowerCase().includes(typed.toLowerCase()))
    .slice(0, MAX_SUGGESTIONS);
  const isExpanded = isOpen && suggestions.length > 0;
  const pressed = (event: KeyboardEvent<HTMLInputElement>) => {
    // The key has already chosen a suggestion.
    if (event.defaultPrevented) return;
    if (event.key === "Enter" && !isExpanded) {
      // The library ignores Enter while it is open, even without suggestions.
      event.preventDefault();
      event.currentTarget.form?.requestSubmit();
    } else if (event.key === "Escape" && isExpanded) {
      // Otherwise the browser would also close the surrounding dialog.
      event.preventDefault();
      store.hide();
    }
  };
  return (
    <Field label={label} hint={hint} error={error}>
      {(control) => (
        <>
          <Ariakit.Combobox
            store={store}
            autoCapitalize="none"
            aria-expanded={isExpanded}
            onKeyDown={pressed}
            {...control}
            {...input}
          />
          {suggestions.length > 0 && (
            <Ariakit.ComboboxPopover
              store={store}
              className="popover"
              aria-label="Suggestions"
              hideOnEscape={false}
              gutter={4}
              fixed
              sameWidth
              unmountOnHide
            >
              {suggestions.map((option) => (
                <Ariakit.ComboboxItem key={option} value={earlierItems + option} focusOnHover>
                  {option}
                </Ariakit.ComboboxItem>
              ))}
            </Ariakit.ComboboxPopover>
          )}
        </>
      )}
    </Field>
  );
}
