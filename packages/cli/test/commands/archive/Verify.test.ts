/** The three results of `archive verify`, against an S3 server in this process. */
import { beforeEach, expect, it } from "vitest"
import { CommandProcess } from "../../../../../test/support/CommandProcess.ts"
import { archiveOf } from "../../../../transfer/test/archive/TestArchive.ts"
import { sendError } from "../../../../transfer/test/objects/Endpoint.ts"
import { type S3Server, startS3Server } from "../../../../transfer/test/objects/S3Server.ts"

const LAST_PACK = /packs.*-90$/

let server: S3Server
beforeEach(async () => {
  server = await startS3Server()
  for (const [key, bytes] of archiveOf("10 20 30 40 50 60 70 80 90").objects)
    server.objects.set(`p/${key}`, Buffer.from(bytes))
  return server.close
})

const start = (command: ReadonlyArray<string>) => new CommandProcess(command, { env: server.environment })
const startVerify = (...flags: ReadonlyArray<string>) => start(["archive", "verify", server.location("p"), ...flags])
const verify = (...flags: ReadonlyArray<string>) => startVerify(...flags).ended
const reasonIn = (stderr: string) => JSON.parse(stderr.trim().split("\n").at(-1)!).error.reason

const denyLastPack = (): void => {
  server.intercept = ({ url }, response, proceed) =>
    LAST_PACK.test(url!) ? sendError(response, 403, "AccessDenied") : proceed()
}

it("waits for a store that fails more often than one request is repeated", async () => {
  let failures = 0
  server.intercept = ({ url }, response, proceed) =>
    LAST_PACK.test(url!) && ++failures <= 5 ? sendError(response, 503, "SlowDown") : proceed()
  expect(await verify()).toMatchObject({ code: 0, stderr: expect.stringContaining("Waiting for the store") })
})

it("exits with 4 if it could not check, and resumes", async () => {
  denyLastPack()
  const { code, stdout, stderr } = await verify("--json")
  expect([code, stdout, reasonIn(stderr)._tag]).toEqual([4, "", "not-checked"])
  const restore = await start(["restore", server.location("p"), "--verify-only", "--json"]).ended
  expect([restore.code, reasonIn(restore.stderr)._tag]).toEqual([4, "not-checked"])
  server.intercept = undefined
  server.requests.length = 0
  const resumed = await verify("--json", "--resume", reasonIn(stderr).resume)
  expect(JSON.parse(resumed.stdout)).toMatchObject({ intact: true, batches: 9 })
  expect(server.requests.filter(({ url }) => /packs.*-10$/.test(url!))).toEqual([])
})

it("exits with 1 if it found damage before the store failed", async () => {
  for (const key of server.objects.keys()) if (/packs.*-[1-4]0$/.test(key)) server.objects.delete(key)
  denyLastPack()
  const { code, stderr } = await verify("--json")
  expect([code, reasonIn(stderr)._tag]).toEqual([1, "damage-found"])
})

it("says how to continue when it is interrupted", async () => {
  const { child, ended } = startVerify()
  server.intercept = ({ url }, _, proceed) =>
    /list-type.*packs/.test(url!) && server.requests.some((one) => LAST_PACK.test(one.url!)) ? child.kill() : proceed()
  expect((await ended).stderr).toMatch(/--resume \S+-90\.\w+\n/)
  expect(child.signalCode).toBe("SIGTERM")
})
