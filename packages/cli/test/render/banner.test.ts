import type { StartReport } from "@chronik-effect/server/config/StartReport.ts"
import { describe, expect, it } from "vitest"
import { renderBanner } from "../../src/render/banner.ts"
import { renderTable } from "../../src/render/table.ts"

const report: StartReport = {
  version: "0.1.0",
  nodeId: 1,
  clusterId: "abc",
  host: "127.0.0.1",
  port: 9_092,
  advertisedHost: "127.0.0.1",
  advertisedPort: 9_092,
  listeners: [
    {
      name: "PLAINTEXT",
      protocol: "PLAINTEXT",
      host: "127.0.0.1",
      port: 9_092,
      advertised: { host: "127.0.0.1", port: 9_092 },
      open: false
    }
  ],
  durability: "durable",
  dataDir: "/data",
  fsyncMicros: 112.4,
  fresh: false,
  recovery: { cleanStop: true, topics: 2, partitions: 1, walFrames: 0, tornBytes: 0, elapsedMs: 3.21 },
  readyMs: 84.6
}

describe("renderBanner", () => {
  it("shows the startup time, addresses, durability and recovery", () => {
    expect(renderBanner(report)).toEqual([
      "chronik-effect 0.1.0 ready in 85 ms",
      "  kafka       127.0.0.1:9092",
      "  data        /data",
      "  durability  records are on disk before they are acknowledged (fsync takes 112 µs)",
      "  recovered   2 topics, 1 partition in 3.2 ms after a clean shutdown",
      "  node        1 of cluster abc"
    ])
  })

  it("shows the admin address, and why it is not on the default port", () => {
    const admin = { host: "127.0.0.1", port: 5_000 }
    expect(renderBanner({ ...report, admin }).join("\n")).toMatch(/^ {2}admin {7}127\.0\.0\.1:5000$/m)
    expect(renderBanner({ ...report, admin: { ...admin, insteadOf: 9_094 } }).join("\n")).toContain(
      "127.0.0.1:5000 (port 9094 is in use)"
    )
  })

  it.each([
    ["127.0.0.1", "127.0.0.1"],
    ["0.0.0.0", "127.0.0.1"],
    ["::", "[::1]"]
  ])("shows the console's URL for an admin port on %s", (host, inUrl) => {
    expect(renderBanner({ ...report, admin: { host, port: 9_094 } }).join("\n")).toContain(
      `  console     http://${inUrl}:9094/\n`
    )
  })

  it("names the advertised address where it differs", () => {
    const page = renderBanner({ ...report, host: "0.0.0.0", advertisedHost: "::1", advertisedPort: 19_092 }).join("\n")
    expect(page).toContain("0.0.0.0:9092, advertised as [::1]:19092")
  })

  it("names each of several listeners", () => {
    const inside = { name: "INSIDE", protocol: "PLAINTEXT", host: "0.0.0.0", port: 9_092, open: true } as const
    const listeners = [
      { ...inside, advertised: { host: "kafka", port: 9_092 } },
      { ...inside, name: "OUTSIDE", port: 29_092, advertised: { host: "localhost", port: 29_092 } }
    ]
    expect(renderBanner({ ...report, listeners }).slice(1, 4)).toEqual([
      "  kafka       INSIDE (PLAINTEXT) 0.0.0.0:9092, advertised as kafka:9092",
      "              OUTSIDE (PLAINTEXT) 0.0.0.0:29092, advertised as localhost:29092",
      '  access      OPEN: no authentication on 0.0.0.0:9092 and 0.0.0.0:29092; see "chronik-effect user --help"'
    ])
  })

  it("shows what was recovered after a crash", () => {
    const recovery = { ...report.recovery, cleanStop: false, walFrames: 1_234, tornBytes: 4_096 }
    expect(renderBanner({ ...report, recovery }).join("\n")).toContain(
      "after a crash: 1,234 batches from the WAL, an incomplete write of 4,096 bytes truncated"
    )
  })

  it("warns if acknowledged records are not durable", () => {
    expect(renderBanner({ ...report, durability: "unsafe-no-fsync", fsyncMicros: undefined }).join("\n")).toContain(
      "UNSAFE"
    )
    expect(renderBanner({ ...report, durability: "ephemeral", dataDir: undefined }).join("\n")).toContain(
      "in memory only"
    )
  })
})

describe("renderTable", () => {
  it("aligns numbers right and words left", () => {
    const page = renderTable(
      [{ title: "NAME" }, { title: "N", align: "right" }],
      [
        ["a", "10"],
        ["longer", "9"]
      ]
    ).join("\n")
    expect(page).toBe("NAME     N\na       10\nlonger   9")
  })
})
