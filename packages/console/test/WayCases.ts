/** The browser test for a record's way. `console.test.ts` runs it in a shared tab. */

import { expect, it } from "vitest"
import { MARKUP, type Session } from "./Browser.ts"

const TRACE_ID = "4bf92f3577b34da6a3ce929d0e0e4736"

export function wayCases(sessionOf: () => Session): void {
  it("shows a record's way from its row, and finds it by its trace ID", async () => {
    const session = sessionOf()
    const [group, topic] = [`way ${MARKUP}`, "followed"]
    const traceparent = `00-${TRACE_ID}-00f067aa0ba902b7-01`
    await session.call("CreateTopic", { topic, partitions: 1 })
    const records = [{ value: "a", headers: [{ name: "traceparent", value: traceparent }] }]
    await session.call("Produce", { topic, records })
    await session.call("ResetGroup", { group, to: "earliest", topics: [{ topic }] })
    const page = await session.open("topics", topic)
    await page.locator(".records li > button").click()
    await page.getByRole("link", { name: "Show its way" }).click()
    const steps = ["created", "stored", "durable", "readable", "fetched", "committed"]
    await session.expectTexts("main td:nth-child(1)", steps)
    const time = expect.stringMatching(/^[+-]\d/)
    await session.expectTexts("main td:nth-child(3)", [time, time, time, time, "not yet", "not yet"])
    await session.expectTexts("main td:nth-child(2) a", [group, group])
    await session.expectNoMarkup()
    const link = page.url()
    const { topicId } = await session.call<{ readonly topicId: string }>("RecordRanges", { topic })
    await page.locator(`a[href$="?record=0:0&topicId=${encodeURIComponent(topicId)}"]`).waitFor()

    await session.open("requests")
    await page.getByRole("link", { name: "Find a record by its trace ID" }).click()
    await page.getByLabel("Trace ID").fill("4bf9")
    await page.keyboard.press("Enter")
    await page.getByRole("alert").getByText("32 hexadecimal digits").waitFor()
    await page.getByLabel("Trace ID").fill(traceparent)
    await page.keyboard.press("Enter")
    await page.getByText(`Found 1 record of trace ${TRACE_ID}.`).waitFor()
    await session.expectTexts("main h2", ["Record followed:0:0"])

    await session.call("DeleteTopic", { topic })
    await session.call("CreateTopic", { topic, partitions: 1 })
    await session.call("Produce", { topic, records })
    await page.goto(link)
    await page.getByRole("alert").getByText("of an earlier topic with this name").waitFor()
  })
}
