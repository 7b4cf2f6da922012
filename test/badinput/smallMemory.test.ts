/** A node in a container with 256 MiB. `npm run bench -- slow-readers` tries every port, with more readers. */
import { readFileSync } from "node:fs"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { expect, onTestFinished, test, vi } from "vitest"
import { connect } from "../share/ShareMember.ts"
import { BrokerProcess } from "../support/BrokerProcess.ts"
import { batchesIn, batchOf, createTopic, fetchOne, fetchRequest, produce } from "../support/raw/Requests.ts"

test.runIf(process.platform === "linux")(
  "stays below its limit with slow readers, and serves the largest batch",
  async () => {
    vi.stubEnv("NODE_OPTIONS", "--import=data:text/javascript,process.constrainedMemory=()=>2**28")
    const broker = await BrokerProcess.make({ args: ["--unsafe-no-fsync"] })
    onTestFinished(() => {
      vi.unstubAllEnvs()
      return broker.dispose()
    })
    await broker.start()
    const peer = await connect(broker.port)
    const topic = await createTopic(peer, "t", { "max.message.bytes": "16000000" })
    for (let i = 0; i < 16; i++) await produce(peer, topic, batchOf(["x".repeat(1_000_000)]))
    for (let i = 0; i < 60; i++) {
      const reader = await connect(broker.port)
      reader.stopReading()
      for (let n = 0; n < 3; n++) reader.sendRequest(FetchApi, 12, fetchRequest([topic]))
      await reader.flushed()
    }
    const largest = batchOf(["y".repeat(15_900_000)])
    const { baseOffset: offset } = await produce(peer, topic, largest)
    expect(batchesIn(await fetchOne(peer, topic, { offset })).map(({ length }) => length)).toEqual([largest.length])
    const anonymousKib = Number(/RssAnon:\s+(\d+)/.exec(readFileSync(`/proc/${broker.pid}/status`, "utf8"))![1])
    expect(anonymousKib / 1024).toBeLessThan(256)
  }
)
