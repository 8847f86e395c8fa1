import { Link } from "wouter";
import { address, resourcePage } from "../../base/address";
import { number, typeName } from "../../base/words";
import { Mark } from "../../parts/health";
import { type Box, reached } from "./graph";

const [WIDTH, GAP, INDENT, HEIGHT, PITCH] = [340, 56, 20, 30, 38];

interface Props {
  all: Box[];
  root: string | null;
  /** Layout for narrow screens: each box is indented below its parent. */
  isOutline: boolean;
  pointed?: string;
  point: (key?: string) => void;
  opened: ReadonlySet<string>;
  open: (key: string) => void;
}

/** Boxes are links and buttons, so that keyboards and screen readers can reach them. Only the edges are SVG. */
export function Drawing({ all, root, isOutline, pointed, point, opened, open }: Props) {
  const byKey = new Map(all.map((box) => [box.key, box]));
  const lit = reached(pointed ? [pointed] : [], (key) =>
    all.filter((box) => box.parents.includes(key)).map((box) => box.key),
  );
  const left = (box: Box) => box.column * (isOutline ? INDENT : WIDTH + GAP);
  const top = (box: Box) => box.line * PITCH;
  const line = (from: Box, to: Box) => {
    const [y, drop] = [top(from) + HEIGHT / 2, top(to) - top(from)];
    if (isOutline) return `M${left(from) + INDENT / 2} ${y}v${drop}H${left(to)}`;
    return `M${left(from) + WIDTH} ${y}H${left(to) - GAP}c${GAP / 2} 0 ${GAP / 2} ${drop} ${GAP} ${drop}`;
  };
  const draw = (box: Box) => {
    const { key, siblings, type, health, parents } = box;
    const [on, off] = [() => point(key), () => point(undefined)];
    const some = siblings && `${number(siblings)} ${opened.has(key) ? "more " : ""}${typeName(type, siblings)}`;
    const shared = {
      className: ["box", some && "many", lit.has(key) && "lit", key === root && "root"].filter(Boolean).join(" "),
      style: { left: left(box), top: top(box), height: HEIGHT, ...(isOutline ? { right: 0 } : { width: WIDTH }) },
      ...{ onPointerEnter: on, onFocus: on, onPointerLeave: off, onBlur: off },
      children: (
        <>
          <Mark health={health} />
          <span>{box.hidesTrouble ? `${some} with unhealthy dependents` : some || key}</span>
        </>
      ),
    };
    if (!some) {
      const href = key === root ? resourcePage(key) : address("/topology", { root: key });
      return <Link key={key} href={href} title={[key, ...parents].join("\ndepends on ")} {...shared} />;
    }
    if (!opened.has(key)) return <button key={key} type="button" onClick={() => open(key)} {...shared} />;
    const href = address("/resources", { depends_on: parents[0], resource_type: type, health_status: health });
    return <Link key={key} href={href} {...shared} />;
  };
  const size = {
    width: isOutline ? "100%" : Math.max(...all.map(left)) + WIDTH,
    height: Math.max(...all.map(top)) + HEIGHT,
  };
  return (
    <div className="card graph">
      <div style={size}>
        <svg {...size} aria-hidden="true">
          {all.flatMap((box) =>
            box.parents.map((key) => (
              <path
                key={`${key} ${box.key}`}
                d={line(byKey.get(key) ?? box, box)}
                className={lit.has(key) ? "lit" : undefined}
              />
            )),
          )}
        </svg>
        {all.map(draw)}
      </div>
    </div>
  );
}
