import { expect, it } from "vitest"
import { SlicedWriter } from "../../../src/io/tls/SlicedWriter.ts"

const writerOf = () => {
  const events: Array<string> = []
  const pending: Array<(error?: Error) => void> = []
  const writer = new SlicedWriter((slice, done) => {
    events.push(Buffer.from(slice).toString())
    pending.push(done)
  }, 4)
  writer.add(["ab", "cdefghi", "", "j"].map((text) => Buffer.from(text)))
  writer.whenSent(() => events.push("sent"))
  return { writer, events, pending }
}

it("writes one slice at a time, and calls back in order", () => {
  const { writer, events, pending } = writerOf()
  writer.add([Buffer.from("k")])
  expect([events, writer.unsentBytes]).toEqual([["abcd"], 11])
  while (pending.length > 0) pending.shift()!()
  expect([events, writer.unsentBytes]).toEqual([["abcd", "efgh", "ij", "sent", "k"], 0])
})

it("stops after a failed write", () => {
  const { events, pending } = writerOf()
  pending.shift()!(new Error("closed"))
  expect(events).toEqual(["abcd"])
})
