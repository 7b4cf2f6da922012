/** The browser test for share groups. `console.test.ts` runs it in a shared tab. */
import { it } from "vitest"
import { REJECT, RELEASE, shareMember } from "../testkit/ShareWire.ts"
import { MARKUP, type Session } from "./Browser.ts"

export function shareCases(sessionOf: () => Session): void {
  it("shows a share group's deliveries and configs", async () => {
    const session = sessionOf()
    const [group, topic] = [`share ${MARKUP}`, "share-jobs"]
    await session.call("CreateTopic", { topic, partitions: 1 })
    await session.call("Produce", { topic, records: [..."abcdef"].map((value) => ({ value })) })
    await session.call("ResetGroup", { group, share: true, to: "earliest", topics: [{ topic }] })
    await session.call("AlterConfigs", {
      kind: "group",
      name: group,
      set: { "errors.deadletterqueue.topic.name": "dlq.missing" }
    })
    await session.call("DeleteRecords", { topic, partition: 0, offset: 1 })
    const worker = await shareMember(session.node.bootstrap, group, topic)
    await worker.acquire()
    await worker.acknowledge({ 1: REJECT, 2: REJECT, 3: RELEASE })
    await worker.acquire()
    const page = await session.open("groups", group)
    await session.expectTexts(".facts dd", ["3", "1", "0", "2", "0"])
    await session.expectTexts("tr:has(a) td", ["share-jobs-0", "3", "6", "3", "3", "1", "0", "2", "0", "1"])
    await page.getByText("has yet to take 2 records").waitFor()
    await page.getByText("removed 1 record that").waitFor()
    await page.getByText("dlq.missing").waitFor()
  })
}
