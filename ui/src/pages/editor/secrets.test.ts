import { expect, test } from "vitest";
import { originsOf } from "./secrets";

test.each([
  ["http", { url: "https://Shop.example/a?b" }, ["https://shop.example"]],
  ["http", { url: "https://[::1]/", verify: false }, ["[::1]:443"]],
  [
    "http",
    { url: "http://192.0.2.1:81/", headers: { Host: "a.example:81" } },
    ["http://192.0.2.1:81", "http://a.example:81"],
  ],
  ["http", { url: "shop:80" }, []],
  ["websocket", { url: "wss://shop.example/live" }, ["https://shop.example"]],
  ["grpc", { address: "shop.example:9000", tls: true }, ["https://shop.example:9000"]],
  ["postgres", { address: "db.example:5432" }, ["db.example:5432"]],
])("the secret of the %s check %j is restricted to %j", (kind, check, origins) => {
  expect(originsOf({ kind, check })).toEqual(origins);
});
