/**
 * The log message for a client that uses another protocol or an unsupported version. It must name the setting to
 * change.
 */
import { afterAll, beforeAll, expect, test, vi } from "vitest"
import { Peer } from "../support/raw/Peer.ts"
import { type SiteNode, startNode } from "../support/Site.ts"

const lines: Array<string> = []
let node: SiteNode

beforeAll(async () => {
  for (const stream of ["log", "error", "warn"] as const) {
    vi.spyOn(console, stream).mockImplementation((line) => void lines.push(String(line)))
  }
  node = await startNode({ logFormat: "json", logLevel: "warn" })
})
afterAll(async () => {
  await node.close()
  vi.restoreAllMocks()
})

const produce = (version: number) => Buffer.from([0, 0, 0, 11, 0, 0, 0, version, 0, 0, 0, 7, 0, 1, 0x78])

test.each([
  ["an HTTP health check", Buffer.from("GET /health HTTP/1.1\r\n\r\n"), /uses HTTP.*open a TCP connection/],
  ["a client configured for TLS", Buffer.from("16030100f8010000f40303", "hex"), /uses TLS.*security\.protocol/],
  ["a frame that is too long", Buffer.from([0x7f, 0, 0, 0, 1]), /a request has a length of 2130706432 bytes/],
  ["a client pinned to an old broker version", produce(2), /version 2 of Produce, requested by client x.*api_version/],
  [
    "a client newer than the broker",
    produce(99),
    /version 99 of Produce, requested by client x, is not supported; ApiVersions lists the supported APIs and versions\./
  ]
])("logs a specific reason for %s", async (_, bytes, message) => {
  lines.length = 0
  using peer = await Peer.connect(node.port)
  peer.send(bytes)
  await vi.waitFor(() => expect(lines.join("\n")).toMatch(message), { timeout: 10_000, interval: 5 })
})
