import * as Ariakit from "@ariakit/react";
import { Ellipsis } from "lucide-react";

export interface MenuItem {
  name: string;
  select: () => void;
}

/** The less frequent actions of a row or a page. `label` names its button, as in "More actions for shop". */
export function Menu({ label, items }: { label: string; items: (MenuItem | false | undefined)[] }) {
  const store = Ariakit.useMenuStore({ placement: "bottom-end" });
  const shown = items.filter((item) => !!item);
  const choose = (item: MenuItem) => {
    // A dialog returns the focus to where it was, and the item is about to disappear.
    store.getState().disclosureElement?.focus();
    item.select();
  };
  if (shown.length === 0) return null;
  return (
    <>
      <Ariakit.MenuButton store={store} className="icon-button" aria-label={label}>
        <Ellipsis />
      </Ariakit.MenuButton>
      <Ariakit.Menu store={store} className="popover" gutter={4} fixed unmountOnHide>
        {shown.map((item) => (
          <Ariakit.MenuItem key={item.name} onClick={() => choose(item)}>
            {item.name}
          </Ariakit.MenuItem>
        ))}
      </Ariakit.Menu>
    </>
  );
}
