import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { startEmbedded } from "@chronik-effect/embedded/index.ts"
import { quotaWarnings } from "@chronik-effect/plans/kinds/QuotaWarnings.ts"
import { afterAll, expect, onTestFinished, test } from "vitest"
import { commandLine, rowsOf } from "../../../../../test/support/CommandLine.ts"

const broker = await startEmbedded({ adminPort: 0 })
afterAll(() => broker.close())
const quota = (line: string) => commandLine("quota", ...line.split(" "), "-b", broker.bootstrap)

test("quota set, list and delete agree with each other", async () => {
  expect(await quota("set --client-id app producer_byte_rate=1.5MB/s")).toMatchObject({
    code: 0,
    stderr: "The producer_byte_rate of client ID app will be set to 1572864.\n"
  })
  expect(rowsOf((await quota("set --client-id app request_percentage=25%")).stdout).slice(1)).toEqual([
    ["-", "app", "-", "producer_byte_rate", "1.5MiB/s"],
    ["-", "app", "-", "request_percentage", "25%"]
  ])
  await quota("set --ip ::FFFF:10.0.0.1 connection_creation_rate=5")
  await quota("set --default-user --client-id app consumer_byte_rate=1KB")
  await quota("delete --client-id app request_percentage")
  expect(JSON.parse((await quota("list --client-id app --json")).stdout)).toEqual([
    { entity: { user: null, clientId: "app" }, values: { consumer_byte_rate: 1024 } },
    { entity: { clientId: "app" }, values: { producer_byte_rate: 1_572_864 } }
  ])
  for (const who of ["--ip 10.0.0.1", "--client-id app", "--default-user --client-id app"]) await quota(`delete ${who}`)
  expect((await quota("list")).stdout).toBe("There are no quotas.\n")
})

test("accepts addresses and numbers as Kafka's tools write them", async () => {
  const entity = { ip: "2001:db8:0:0:0:0:0:1" }
  await connectAdmin({ address: broker.admin }).alterQuotas({ entity, set: { connection_creation_rate: 5 } })
  expect(await quota(`set --ip ${entity.ip} connection_creation_rate=1.5E7`)).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(/^.* raised from 5 to 15000000.\n$/)
  })
  await quota("set --client-id exempt producer_byte_rate=9223372036854775807")
  expect(JSON.parse((await quota("list --json")).stdout)).toEqual([
    { entity: { clientId: "exempt" }, values: { producer_byte_rate: 2 ** 63 } },
    { entity, values: { connection_creation_rate: 15_000_000 } }
  ])
  for (const who of ["--ip 2001:db8::1", "--client-id exempt"]) expect((await quota(`delete ${who}`)).code).toBe(0)
})

test("a quota without effect warns", async () => {
  const warning = async (who: string) => {
    onTestFinished(async () => void (await quota(`delete ${who}`)))
    return (await quota(`set ${who} producer_byte_rate=1MB --yes`)).stderr.replace(/^The .* will be .*\n/, "")
  }
  expect(await warning("--for-user User:alice")).toContain(
    "user alice has no effect, because no listener authenticates"
  )
  expect(await warning("--client-id app-*")).toContain("no wildcards")
  expect(await warning("--client-id default")).toContain("Use --default-client-id")
  expect(await warning("--client-id a,b")).toContain("one quota per client ID")
  expect(await warning("--client-id first")).toBe("")
  expect(await warning("--default-user")).toContain("client ID first has no effect, because that of the default user")
  expect(await warning("--client-id second")).toContain("client ID second has no effect")
  expect(await warning("--client-id third --default-user")).toBe("")
  const typo = [{ entity: [["user", "alcie"]] as const, values: new Map([["request_percentage", 200]]) }]
  expect(
    quotaWarnings(typo, typo, ["alice"])
      .map(({ message }) => message)
      .join()
  ).toMatch(/Did you mean.*alice.*below 100/)
})

test.each([
  ["set --user alice producer_byte_rate=1MB", "--user is only the user that this command authenticates as"],
  ["set --client-id a producer_byte_rate=10Mbit", "must be a size above 0"],
  ["set --client-id a producer_byte_rate=0", 'use "quota delete"'],
  ["set --client-id a request_percentage=1MB", "must be a number"],
  ["set --client-id a produce_byte_rate=1", "Did you mean"],
  ["set --default-ip producer_byte_rate=1", "does not apply to the default IP address"],
  ["set --ip 10.0.0.0/8 connection_creation_rate=1", "must be one IP address"],
  ["delete --ip localhost", "nothing was deleted"],
  ["delete --client-id nobody", "nothing was deleted"]
])("rejects %s", async (line, reason) => {
  const { code, stderr } = await quota(line)
  expect(stderr).toContain(reason)
  expect(code).not.toBe(0)
})
