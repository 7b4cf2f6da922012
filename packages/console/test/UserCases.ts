/** Browser tests for ACLs, users and their logins. `inputs.test.ts` runs them in a shared tab. */
import { once } from "node:events"
import { request } from "node:http"
import { createServer } from "node:https"
import type { AddressInfo } from "node:net"
import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import type { Page } from "playwright-core"
import { expect, it, onTestFinished } from "vitest"
import { errorsIn } from "../../../test/access/matrix/SecuredNode.ts"
import { freePorts } from "../../../test/support/Ports.ts"
import { signedCertificates } from "../../cli/src/commands/cert/Cert.ts"
import { applyPlan } from "./ChangeCases.ts"
import { type SecuredTab, signIn } from "./SecuredTab.ts"

const READ = { operation: "read", resourceType: "topic" } as const

/** Opens a tab with a session of its own. */
async function openOtherTab({ page: first }: SecuredTab, url: string): Promise<Page> {
  const page = await first.context().browser()!.newPage({ ignoreHTTPSErrors: true })
  onTestFinished(() => page.close())
  await page.goto(url)
  return page
}

const addUser = ({ admin }: SecuredTab, user: string) =>
  admin.setPassword({ user, password: `${user}-secret`, iterations: 4_096 })

async function deniesPrefix(tab: SecuredTab): Promise<void> {
  const { admin, node } = tab
  await admin.createTopic({ topic: "secret" })
  await admin.createAcls({ acls: [{ ...READ, principal: "User:guest", resourceName: "*" }] })
  const read = async () => (await node.adminAs("guest").send("POST /api/Records", { topic: "secret" })).body
  expect(await read()).toBe("")
  await tab.open("acls", "ACLs")
  await tab.click("New ACL")
  await tab.fill("Principal", "guest")
  await tab.fill("Name", "secret*")
  await tab.dialog.getByLabel("Permission").selectOption("deny")
  await tab.expectTexts(".plan li", ['User:guest will be denied "read" on topic secret*.'])
  await applyPlan(tab)
  expect(await read()).toContain('lacks the permission \\"read\\"')
  await admin.deleteAcls({ acls: [{ ...READ, principal: "User:guest", resourceName: "*" }] })
}

async function warnsOfMisses(tab: SecuredTab): Promise<void> {
  await tab.open("acls", "ACLs")
  await tab.click("New ACL")
  await tab.fill("Principal", "user:zoë")
  await tab.fill("Name", "orders ")
  await tab.fill("Host", "not a host")
  await tab.expectTexts(".plan .bad", [
    expect.stringContaining("Did you mean User:zoë?"),
    expect.stringContaining('"orders " matches no topic'),
    expect.stringContaining('"not a host" is not an IP address')
  ])
  expect(await tab.submit.isDisabled()).toBe(true)
}

async function marksLiteral(tab: SecuredTab): Promise<void> {
  await tab.admin.createAcls({ acls: [{ ...READ, principal: "User:star", resourceName: "secret*" }] })
  const page = await tab.open("acls", "ACLs")
  await page.getByRole("button", { name: "Delete User:star" }).click()
  await tab.dialog.getByText('on topic "secret*" (a literal name, not a prefix).').waitFor()
}

async function listsOwnAcls(tab: SecuredTab): Promise<void> {
  await addUser(tab, "bob")
  await tab.admin.createAcls({
    acls: ["User:bob", "User:bobby"].map((principal) => ({ ...READ, principal, resourceName: "a" }))
  })
  const page = await tab.open("users", "Users")
  await page.getByRole("link", { name: "ACLs of bob" }).click()
  await tab.expectTexts("tbody td:first-child", ["User:bob"])
  await tab.click("New ACL")
  expect(await tab.dialog.getByLabel("Principal").inputValue()).toBe("User:bob")
}

async function signsInWithColon(tab: SecuredTab): Promise<void> {
  const [user, password] = ["team:ci", "pä:ss"]
  await tab.open("users", "Users")
  await tab.click("New user")
  await tab.fill("Name", user)
  await tab.fill("Password", password)
  await applyPlan(tab)
  await signIn(await openOtherTab(tab, tab.node.adminUrl), user, password)
  const statusWith = (given: string) => connectAdmin({ address: tab.node.adminUrl, user, password: given }).status()
  expect(await statusWith(password)).toMatchObject({ principal: "User:team:ci" })
  await expect(statusWith("wrong")).rejects.toThrow("the password is wrong")
}

async function removesUser(tab: SecuredTab): Promise<void> {
  await addUser(tab, "leaver")
  const other = await openOtherTab(tab, `${tab.node.adminUrl}/#/topics`)
  await signIn(other, "leaver", "leaver-secret")
  await tab.node.connect("leaver")
  const page = await tab.open("users", "Users")
  await page.reload()
  await page.getByRole("button", { name: "Delete leaver" }).click()
  await applyPlan(tab)
  await other.getByText("You were signed out").waitFor()
  const call = await tab.node.connect()
  await call("SaslHandshake", { mechanism: "PLAIN" })
  const response = await call("SaslAuthenticate", { authBytes: Buffer.from("\0leaver\0leaver-secret") })
  expect(errorsIn(response)).toEqual(["SASL_AUTHENTICATION_FAILED"])
}

/** The proxy adds TLS and a path prefix, and replaces `Host`, as nginx does with the config in docs/console.md. */
async function startProxy(target: string): Promise<string> {
  const files = await signedCertificates([{ file: "proxy.pem", subject: "CN=proxy", names: ["127.0.0.1"] }], 1)
  const proxy = createServer({ cert: files.get("proxy.pem"), key: files.get("proxy.pem") }, (asked, response) => {
    if (!asked.url!.startsWith("/kafka/")) return void response.writeHead(404).end()
    const options = { method: asked.method, headers: { ...asked.headers, host: new URL(target).host }, agent: false }
    const forwarded = request(target + asked.url!.slice("/kafka".length), options, (reply) =>
      reply.pipe(response.writeHead(reply.statusCode!, reply.headers))
    )
    asked.pipe(forwarded).on("error", (error) => response.destroy(error))
  })
  onTestFinished(() => proxy.close().closeAllConnections())
  await once(proxy.listen(await freePorts([0]), "127.0.0.1"), "listening")
  return `https://127.0.0.1:${(proxy.address() as AddressInfo).port}/kafka/`
}

async function signsInBehindProxy(tab: SecuredTab): Promise<void> {
  await tab.admin.createTopic({ topic: "proxied" })
  const page = await openOtherTab(tab, `${await startProxy(tab.node.adminUrl)}#/topics/proxied`)
  await signIn(page, "root", "root-secret")
  await page.getByRole("button", { name: "Produce" }).click()
  await page.getByLabel("Value", { exact: true }).fill("through TLS")
  await page.getByRole("button", { name: "Send" }).click()
  await page.locator(".records").getByText("through TLS").waitFor()
}

export function userCases(tab: () => SecuredTab): void {
  it("protects the topic secret with a deny ACL for secret*", () => deniesPrefix(tab()))
  it("warns of an ACL whose principal, name or host matches nothing", () => warnsOfMisses(tab()))
  it("tells a literal that ends in * from a prefix in a plan", () => marksLiteral(tab()))
  it("lists the ACLs of exactly one user, and fills in that user for a new one", () => listsOwnAcls(tab()))
  it("signs in a user with a colon in the name", () => signsInWithColon(tab()))
  it("removes a user, who is signed out and can no longer log in", () => removesUser(tab()))
  it("signs in and writes a record behind a proxy with TLS and a path prefix", () => signsInBehindProxy(tab()))
}
