import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { expect } from "@playwright/test";
import { test } from "./nodes";
import { pageProblems } from "./problems";
import { Person } from "./tasks/fixture";

/** The start of a ServerHello of TLS 1.0. */
const OLD_HELLO = Buffer.from([22, 3, 1, 0, 65, 2, 0, 0, 61, 3, 1]);
const TRIVY_REPORT = JSON.stringify({
  SchemaVersion: 2,
  ArtifactName: "registry.example/till:1",
  Metadata: {
    ImageID: `sha256:${"a".repeat(64)}`,
    RepoTags: ["registry.example/till:1"],
    ImageConfig: { Env: ["KEY=hunter2"] },
  },
  Results: [
    { Class: "os-pkgs", Vulnerabilities: [{ VulnerabilityID: "CVE-2000-1", PkgName: "zlib", Severity: "HIGH" }] },
    { Class: "secret", Secrets: [{ Match: "hunter2" }] },
  ],
});

test("a team excepts its finding, downloads the evidence and uploads a scan", async ({ start, page }) => {
  const server = createServer((socket) =>
    socket
      .on("error", () => socket.destroy())
      .resume()
      .end(OLD_HELLO),
  );
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  const check = { tls: { address: `127.0.0.1:${(server.address() as AddressInfo).port}` } };
  const resources = ["shop", "bank"].map((team) => ({ type: "ENDPOINT", name: team, labels: { team }, check }));
  const [node] = await start(1, {
    auth: {},
    findings: { enabled: true },
    defaults: { interval: "2s", timeout: "2s" },
    resources,
  });
  node.token = node.newToken("--role", "admin", "root");
  await expect.poll(async () => (await node.request("GET", "/api/v1/findings")).counts.fail).toBe(2);
  const token = node.newToken("--role", "operator", "-l", "team=shop", "sam");
  await page.request.post(`${node.url}/auth/token`, {
    headers: { authorization: `Bearer ${token}`, origin: node.url },
  });
  await page.goto(`${node.url}/ui/findings`);
  const sam = new Person(page);
  const main = page.getByRole("main");

  await sam.click("The server accepts a protocol older than TLS 1.2");
  await sam.click("Except");
  await sam.fill("Reason", "Old <b>tills</b>");
  await sam.click("Save");
  await expect(main).toContainText(/Accepted by sam until .*: Old <b>tills<\/b>/);
  await expect(main).not.toContainText("bank");
  expect(await pageProblems(page)).toEqual([]);

  await sam.click("Evidence report");
  const [download] = await Promise.all([page.waitForEvent("download"), sam.click("Download")]);
  const html = readFileSync(await download.path(), "utf8");
  expect(html).toContain("Old &lt;b&gt;tills");
  expect(html).not.toMatch(/bank|token root/);
  expect(await node.request("GET", "/api/v1/findings/report?format=csv")).toMatch(/unbroken chains.*bank.*token root/s);

  await sam.click("All findings");
  await sam.click("Upload Trivy report");
  const upload = async (text: string) => {
    const file = { name: "report.json", mimeType: "application/json", buffer: Buffer.from(text) };
    await page.getByLabel("Report", { exact: true }).setInputFiles(file);
    await sam.click("Upload");
  };
  await upload(TRIVY_REPORT.slice(0, -1));
  await expect(page.getByRole("dialog")).toContainText("truncated");
  const [request] = await Promise.all([page.waitForRequest((one) => one.method() === "POST"), upload(TRIVY_REPORT)]);
  expect(request.postData()).toContain("CVE-2000-1");
  expect(request.postData()).not.toContain("hunter2");
  await expect(page.getByRole("row", { name: /till:1.*Image scan/ })).toBeVisible();
  expect(await pageProblems(page)).toEqual([]);

  await sam.choose("Group by", "resource");
  await sam.click("shop");
  await sam.click("Open the resource");
  await expect(page.getByRole("heading", { name: "Security findings" })).toBeVisible();
  await sam.click("End exception");
  await page.getByRole("dialog").getByRole("button", { name: "End exception" }).click();
  await expect(page.getByRole("row", { name: /^Medium.*older than TLS 1.2/ })).toBeVisible();
});
