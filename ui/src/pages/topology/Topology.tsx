import { useMemo, useState } from "react";
import { Link } from "wouter";
import { address, resourcePage, useParameters } from "../../base/address";
import { count, number, typeName } from "../../base/words";
import { useFleet } from "../../live/fleet";
import { Mark } from "../../parts/health";
import { Heading, Quiet, Trouble } from "../../parts/layout";
import { type Box, boxes, childrenOf, MOST, reached } from "./graph";

const [WIDTH, GAP, HEIGHT, PITCH] = [340, 56, 30, 38];
const left = (box: Box) => box.column * (WIDTH + GAP);
const top = (box: Box) => box.line * PITCH;

function curve(from: Box, to: Box): string {
  const [x, y, toY] = [left(from) + WIDTH, top(from) + HEIGHT / 2, top(to) + HEIGHT / 2];
  return `M${x} ${y}H${left(to) - GAP}c${GAP / 2} 0 ${GAP / 2} ${toY - y} ${GAP} ${toY - y}`;
}

export default function Topology() {
  const [fleet, root] = [useFleet(), useParameters()[0].get("root")];
  const [opened, setOpened] = useState<ReadonlySet<string>>(new Set());
  const [pointed, setPointed] = useState<string>();
  const children = useMemo(() => childrenOf(fleet.rows), [fleet]);
  const all = useMemo(() => boxes({ ...fleet, children }, root, opened), [fleet, children, root, opened]);
  const byKey = new Map(all.map((box) => [box.key, box]));
  const lit = reached(pointed ? [pointed] : [], (key) =>
    all.filter((box) => box.parents.includes(key)).map((box) => box.key),
  );
  const about = pointed && fleet.byId.has(pointed) ? pointed : root;
  const falling = useMemo(
    () => about && reached([about], (id) => children.get(id)?.map((row) => row.resource_id) ?? []).size - 1,
    [about, children],
  );
  const pointing = (box: Box) => {
    const [on, off] = [() => setPointed(box.key), () => setPointed(undefined)];
    const className = ["box", box.siblings && "many", lit.has(box.key) && "lit", box.key === root && "root"];
    return {
      className: className.filter(Boolean).join(" "),
      style: { left: left(box), top: top(box), width: WIDTH, height: HEIGHT },
      ...{ onPointerEnter: on, onFocus: on, onPointerLeave: off, onBlur: off },
    };
  };
  const size = { width: Math.max(0, ...all.map(left)) + WIDTH, height: Math.max(0, ...all.map(top)) + HEIGHT };
  return (
    <>
      <Heading title="Topology">
        {root && <Link href={resourcePage(root)}>Open {root}</Link>}
        {root && <Link href="/topology">Show all</Link>}
      </Heading>
      <p className="quiet caption" role="status">
        {about
          ? `${about} is needed by ${count(falling || 0, "resource")}, directly or not.`
          : "Each box needs those to its left. Point at one to see what falls with it."}
      </p>
      {fleet.trouble && <Trouble>This may be out of date. {fleet.trouble}</Trouble>}
      {!fleet.isWhole && <p className="quiet loading">Loading…</p>}
      {all.length >= MOST && <Trouble>Only {MOST} boxes are drawn. Choose one to see what is around it.</Trouble>}
      {fleet.isWhole && all.length === 0 && (
        <Quiet>{root ? `There is no resource ${root}.` : "No resource names another in depends_on."}</Quiet>
      )}
      {all.length > 0 && (
        <div className="card graph">
          <div style={size}>
            <svg {...size} aria-hidden="true">
              {all.flatMap((box) =>
                box.parents.map((key) => (
                  <path
                    key={`${key} ${box.key}`}
                    d={curve(byKey.get(key) ?? box, box)}
                    className={lit.has(key) ? "lit" : undefined}
                  />
                )),
              )}
            </svg>
            {all.map((box) =>
              box.siblings ? (
                opened.has(box.key) ? (
                  <Link
                    key={box.key}
                    href={address("/resources", {
                      depends_on: box.parents[0],
                      resource_type: box.type,
                      health_status: box.health,
                    })}
                    {...pointing(box)}
                  >
                    <Mark health={box.health} />
                    <span>{`${number(box.siblings)} more ${typeName(box.type, box.siblings)}`}</span>
                  </Link>
                ) : (
                  <button
                    key={box.key}
                    type="button"
                    onClick={() => setOpened(new Set([...opened, box.key]))}
                    {...pointing(box)}
                  >
                    <Mark health={box.health} />
                    <span>{`${number(box.siblings)} ${typeName(box.type, box.siblings)}`}</span>
                  </button>
                )
              ) : (
                <Link
                  key={box.key}
                  href={box.key === root ? resourcePage(root) : address("/topology", { root: box.key })}
                  title={[box.key, fleet.byId.get(box.key)?.reason, ...box.parents.map((key) => `needs ${key}`)]
                    .filter(Boolean)
                    .join("\n")}
                  {...pointing(box)}
                >
                  <Mark health={box.health} />
                  <span>{box.key}</span>
                </Link>
              ),
            )}
          </div>
        </div>
      )}
    </>
  );
}
