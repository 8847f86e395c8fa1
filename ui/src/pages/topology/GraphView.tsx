import { Link } from "wouter";
import { number, typeName } from "../../base/format";
import { buildUrl, resourcePage } from "../../base/url";
import { HealthIcon } from "../../components/health";
import { type Box, reachable } from "./graph";

const [WIDTH, GAP, INDENT, HEIGHT, PITCH] = [280, 56, 20, 30, 38];

interface Props {
  all: Box[];
  root: string | null;
  /** Layout for narrow screens: each box is indented below its parent. */
  isOutline: boolean;
  hovered?: string;
  onHover: (key?: string) => void;
  opened: ReadonlySet<string>;
  open: (key: string) => void;
}

/** Boxes are links and buttons, so that keyboards and screen readers can reach them. Only the edges are SVG. */
export function GraphView({ all, root, isOutline, hovered, onHover, opened, open }: Props) {
  const byKey = new Map(all.map((box) => [box.key, box]));
  const highlighted = reachable(hovered ? [hovered] : [], (key) =>
    all.filter((box) => box.parents.includes(key) && !box.discovered.includes(key)).map((box) => box.key),
  );
  const left = (box: Box) => box.column * (isOutline ? INDENT : WIDTH + GAP);
  const top = (box: Box) => box.line * PITCH;
  const line = (from: Box, to: Box) => {
    const [y, drop] = [top(from) + HEIGHT / 2, top(to) - top(from)];
    if (isOutline) return `M${left(from) + INDENT / 2} ${y}v${drop}H${left(to)}`;
    return `M${left(from) + WIDTH} ${y}H${left(to) - GAP}c${GAP / 2} 0 ${GAP / 2} ${drop} ${GAP} ${drop}`;
  };
  const edgeClass = (parent: string, box: Box) => {
    if (!box.discovered.includes(parent)) return highlighted.has(parent) ? "highlighted" : undefined;
    return hovered === parent || hovered === box.key ? "discovered highlighted" : "discovered";
  };
  const draw = (box: Box) => {
    const { key, siblings, type, health, parents, discovered } = box;
    const [on, off] = [() => onHover(key), () => onHover(undefined)];
    const some = siblings && `${number(siblings)} ${opened.has(key) ? "more " : ""}${typeName(type, siblings)}`;
    const shared = {
      className: ["box", some && "group", highlighted.has(key) && "highlighted", key === root && "root"]
        .filter(Boolean)
        .join(" "),
      style: { left: left(box), top: top(box), height: HEIGHT, ...(isOutline ? { right: 0 } : { width: WIDTH }) },
      ...{ onPointerEnter: on, onFocus: on, onPointerLeave: off, onBlur: off },
      children: (
        <>
          <HealthIcon health={health} />
          <span>{box.hasUnhealthyDependents ? `${some} with unhealthy dependents` : some || box.name}</span>
        </>
      ),
    };
    if (!some) {
      const href = key === root ? resourcePage(key) : buildUrl("/topology", { root: key });
      const relations = parents.map(
        (id) => `${discovered.includes(id) ? "connects to" : "depends on"} ${byKey.get(id)?.name ?? id}`,
      );
      return <Link key={key} href={href} title={[key, ...relations].join("\n")} {...shared} />;
    }
    if (!opened.has(key)) return <button key={key} type="button" onClick={() => open(key)} {...shared} />;
    const dependency = discovered.length === 0 ? parents[0] : undefined;
    const href = buildUrl("/resources", { depends_on: dependency, resource_type: type, health_status: health });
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
              <path key={`${key} ${box.key}`} d={line(byKey.get(key) ?? box, box)} className={edgeClass(key, box)} />
            )),
          )}
        </svg>
        {all.map(draw)}
      </div>
    </div>
  );
}
