/**
 * Starts SeaweedFS, MinIO or Garage from PATH, on loopback and without telemetry. conda-forge has them as `seaweedfs`,
 * `minio-server` and `garage`.
 */
import { execFile, spawn } from "node:child_process"
import { once } from "node:events"
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { delimiter, join } from "node:path"
import { setTimeout as pause } from "node:timers/promises"
import { promisify } from "node:util"
import aws4 from "aws4"
import { freePort } from "../../../../test/support/Ports.ts"
import { BUCKET, type Endpoint, endpointAt, KEYS } from "./Endpoint.ts"

const PROGRAMS = { seaweedfs: "weed", minio: "minio", garage: "garage" } as const
export type RealServer = keyof typeof PROGRAMS
export const REAL_SERVERS = Object.keys(PROGRAMS) as ReadonlyArray<RealServer>

const { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey } = KEYS
/** Only catches hangs. */
const START_MS = 90_000

const isInstalled = (server: RealServer): boolean =>
  (process.env.PATH ?? "").split(delimiter).some((folder) => existsSync(join(folder, PROGRAMS[server])))

interface Launch {
  readonly args: ReadonlyArray<string>
  readonly env?: Readonly<Record<string, string>>
  /** The files that the server creates outside its folder. */
  readonly leftovers?: ReadonlyArray<string>
  /** Each step is repeated until it succeeds. */
  readonly steps?: ReadonlyArray<() => Promise<unknown>>
}
type Prepare = (folder: string, port: number, nextPort: () => Promise<number>) => Promise<Launch>

const seaweedfs: Prepare = async (folder, port, nextPort) => {
  const credentials = [{ accessKey: accessKeyId, secretKey: secretAccessKey }]
  const identities = [{ name: "test", credentials, actions: ["Admin", "Read", "Write", "List"] }]
  writeFileSync(join(folder, "s3.json"), JSON.stringify({ identities }))
  const args = [
    ...["server", "-s3", `-dir=${folder}`, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false"],
    ...["-master.peers=none", "-master.volumeSizeLimitMB=1024", "-volume.max=100", "-volume.minFreeSpace=100MiB"],
    ...["-s3.config=s3.json", "-s3.port.iceberg=0", "-s3.localSocket=s3.sock", "-filer.localSocket=filer.sock"]
  ]
  const leftovers: Array<string> = []
  for (const part of ["s3", "master", "volume", "filer"]) {
    const grpc = await nextPort()
    args.push(`-${part}.port=${part === "s3" ? port : await nextPort()}`, `-${part}.port.grpc=${grpc}`)
    leftovers.push(`/tmp/seaweedfs-${part}-grpc-${grpc}.sock`)
  }
  return { args, leftovers }
}

const minio: Prepare = async (folder, port) => ({
  args: ["server", join(folder, "data"), "--address", `127.0.0.1:${port}`],
  env: {
    MINIO_ROOT_USER: accessKeyId,
    MINIO_ROOT_PASSWORD: secretAccessKey,
    MINIO_KMS_SECRET_KEY: `kafka:${btoa("k".repeat(32))}`,
    MINIO_UPDATE: "off",
    MINIO_BROWSER: "off"
  }
})

const garage: Prepare = async (folder, port, nextPort) => {
  const config = join(folder, "garage.toml")
  const rpc = `127.0.0.1:${await nextPort()}`
  writeFileSync(
    config,
    `metadata_dir = "${folder}/meta"
    data_dir = "${folder}/data"
    replication_factor = 1
    rpc_bind_addr = "${rpc}"
    rpc_public_addr = "${rpc}"
    rpc_secret = "${secretAccessKey}"
    [s3_api]
    s3_region = "garage"
    api_bind_addr = "127.0.0.1:${port}"`
  )
  const run = async (line: string): Promise<string> =>
    (await promisify(execFile)("garage", ["-c", config, ...line.split(" ")])).stdout
  return {
    args: ["-c", config, "server"],
    steps: [
      async () => run(`layout assign -z test -c 10G ${(await run("node id -q")).slice(0, 16)}`),
      () => run("layout apply --version 1"),
      () => run(`key import --yes ${accessKeyId} ${secretAccessKey}`),
      () => run(`key allow --create-bucket ${accessKeyId}`)
    ]
  }
}

export interface RealServerOptions {
  /** Garage has no versioning. */
  readonly isVersioned?: boolean
  readonly nextPort?: () => Promise<number>
}

const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"

/** Resolves when the bucket accepts writes. `close` kills the server and deletes its data. */
export const startRealServer = async (
  server: RealServer,
  { isVersioned = false, nextPort = freePort }: RealServerOptions = {}
): Promise<Endpoint & { readonly pid: number | undefined }> => {
  if (!isInstalled(server)) throw new Error(`${PROGRAMS[server]} is not on PATH.`)
  const folder = mkdtempSync(join(tmpdir(), `chronik-${server}-`))
  const port = await nextPort()
  const { args, env, leftovers = [], steps = [] } = await { seaweedfs, minio, garage }[server](folder, port, nextPort)
  const child = spawn(PROGRAMS[server], args, { cwd: folder, env: { PATH: process.env.PATH, HOME: folder, ...env } })
  let output = ""
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (chunk) => {
      output = (output + chunk).slice(-4_000)
    })
  }
  const exited = once(child, "exit")
  const kill = (): void => void child.kill("SIGKILL")
  process.on("exit", kill)
  const endpoint = endpointAt(port, async () => {
    process.off("exit", kill)
    kill()
    await exited
    for (const path of [folder, ...leftovers]) rmSync(path, { recursive: true, force: true })
  })
  const call =
    (method: string, path: string, body = "") =>
    async (): Promise<void> => {
      const request = { service: "s3", region: server === "garage" ? "garage" : "us-east-1", host: `127.0.0.1:${port}` }
      const headers = aws4.sign(
        { ...request, method, path, body, headers: { "content-type": "text/plain" } },
        { accessKeyId, secretAccessKey }
      ).headers as Record<string, string>
      const response = await fetch(endpoint.origin + path, {
        method,
        headers,
        body,
        signal: AbortSignal.timeout(START_MS)
      })
      const text = await response.text()
      if (!response.ok) throw new Error(text)
    }
  const endMs = performance.now() + START_MS
  const repeat = (step: () => Promise<unknown>): Promise<unknown> =>
    step().catch(async (cause) => {
      if (child.exitCode === null && performance.now() < endMs) return pause(100).then(() => repeat(step))
      await endpoint.close()
      throw new Error(`${server} did not start:\n${output}`, { cause })
    })
  const probe = `/${BUCKET}/ready`
  // SeaweedFS 4.18 holds back its second write until it has run for 15 s.
  const write = call("PUT", probe, "ready")
  const create = [
    call("PUT", `/${BUCKET}`),
    ...(isVersioned ? [call("PUT", `/${BUCKET}?versioning=`, VERSIONING)] : [])
  ]
  for (const step of [...steps, ...create, write, write, call("DELETE", probe)]) await repeat(step)
  return { ...endpoint, pid: child.pid }
}
