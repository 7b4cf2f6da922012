/** Browser tests for users, ACLs and transactions. `console.test.ts` runs them in a shared tab. */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { SUBJECT_PREFIX } from "@chronik-effect/core/security/SubjectAcls.ts"
import { expect, it } from "vitest"
import { Peer } from "../../../test/support/raw/Peer.ts"
import { createTopic } from "../../../test/support/raw/Requests.ts"
import { TransactionClient } from "../../../test/support/raw/TransactionClient.ts"
import { expectAccessible, MARKUP, type Session } from "./Browser.ts"
import { applyPlan } from "./ChangeCases.ts"

const submit = async ({ page }: Session): Promise<void> => {
  await page.locator(".plan").waitFor()
  await expectAccessible(page)
  await applyPlan({ page })
}

async function managesUsers(session: Session): Promise<void> {
  const page = await session.open("users")
  await page.getByText("No users yet.").waitFor()
  await page.getByRole("button", { name: "New user" }).click()
  await page.getByLabel("Name").fill(MARKUP)
  await page.getByLabel("Password").fill("first")
  await submit(session)
  await session.expectTexts("tbody td:not(.actions)", [MARKUP, "SCRAM-SHA-256, SCRAM-SHA-512"])
  await session.expectNoMarkup()
  await page.getByRole("button", { name: "New user" }).click()
  await page.getByLabel("Name").fill(MARKUP)
  await page.getByText("This user already exists.").waitFor()
  await page.keyboard.press("Escape")
  await page.getByRole("button", { name: "Change password" }).click()
  await page.getByLabel("Password", { exact: true }).fill("second")
  await submit(session)
  await page.getByRole("button", { name: "Delete" }).click()
  await submit(session)
  await page.getByText("No users yet.").waitFor()
}

async function managesAcls(session: Session): Promise<void> {
  const bob = { principal: "User:bob", operation: "read", resourceType: "group", resourceName: MARKUP }
  await session.call("CreateAcls", { acls: [{ ...bob, permission: "deny" }] })
  const page = await session.open("acls")
  await page.getByRole("button", { name: "New ACL" }).click()
  const dialog = page.getByRole("dialog")
  await dialog.getByLabel("Principal").fill("User:alice")
  await dialog.getByLabel("Resource").selectOption("subject")
  await dialog.getByLabel("Operation").selectOption("write")
  await dialog.getByLabel("Name").fill("orders-*")
  await submit(session)
  const alice = ["User:alice", "allow", "write", "subject", "orders-", "prefixed", "*"]
  await session.expectTexts("tbody td:not(.actions)", [
    ...alice,
    "User:bob",
    "deny",
    "read",
    "group",
    MARKUP,
    "literal",
    "*"
  ])
  await session.expectNoMarkup()
  await page.getByLabel("Search ACLs").fill("BOB")
  await page.getByRole("button", { name: "Delete User:bob" }).click()
  await submit(session)
  await page.getByText("No ACL contains “BOB”.").waitFor()
  expect(await session.call("Acls", {})).toMatchObject([{ resourceType: "topic", resourceName: "/subjects/orders-" }])
}

async function grantsAllSubjects(session: Session): Promise<void> {
  const { page } = session
  await page.getByLabel("Search ACLs").fill("subject")
  await page.getByRole("button", { name: "New ACL" }).click()
  const dialog = page.getByRole("dialog")
  await dialog.getByLabel("Principal").fill("User:carol")
  await dialog.getByLabel("Resource").selectOption("subject")
  await dialog.getByLabel("Name").fill("*")
  await submit(session)
  await session.expectTexts("td:nth-child(5)", ["orders-", "(all)"])
  const all = { principal: "User:carol", resourceType: "topic", resourceName: SUBJECT_PREFIX, patternType: "prefixed" }
  expect(await session.call("Acls", {})).toContainEqual(expect.objectContaining(all))
  await page.getByRole("button", { name: "Delete User:carol" }).click()
  await submit(session)
  await session.expectTexts("td:nth-child(5)", ["orders-"])
}

async function showsTransactions(session: Session): Promise<void> {
  const peer = await Peer.connect(Number(session.node.bootstrap.split(":")[1]))
  try {
    const topic = await createTopic(peer, "booked")
    // A producer of the first protocol version does not tell its coordinator about the partition here.
    for (const producer of [new TransactionClient(peer, MARKUP, 2), new TransactionClient(peer, "lost", 1)]) {
      await producer.initialize()
      expect(await producer.send(topic, "a record")).toBe(ErrorCode.NONE)
    }
  } finally {
    peer.end()
  }
  const page = await session.open("transactions")
  await page.getByLabel("Minimum idle time").selectOption("0")
  // The job queue of an earlier case has transactional ids too.
  const cells = 'section tbody tr:not(:has(a[href*="queue."])) td:not(.number, .actions)'
  await session.expectTexts(cells, [MARKUP, "Ongoing ", "lost", "Empty hanging"])
  await page.getByRole("button", { name: "Abort the transaction at offset 1 of booked-0" }).click()
  await submit(session)
  await page.getByText("No transaction is hanging.").waitFor()
  await page.getByRole("link", { name: MARKUP }).click()
  await session.expectTexts("h1, td", [MARKUP, "booked", "0"])
}

export function accessCases(session: () => Session): void {
  it("creates, changes and deletes a user", () => managesUsers(session()))
  it("creates, searches and deletes ACLs", () => managesAcls(session()))
  it("creates and deletes an ACL for all subjects", () => grantsAllSubjects(session()))
  it("marks and aborts a hanging transaction, and describes an open one", () => showsTransactions(session()))
}
