/** Runs programs in Linux namespaces, on a private network without a route to the machine's own. It needs root. */
import { spawn } from "node:child_process"
import { once } from "node:events"
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { type Command, output } from "./Engine.ts"

export const PATH = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

export interface Network {
  readonly folder: string
  readonly cleanup: AsyncDisposableStack
  /** The prefix that runs a command in the namespace of the bridge. */
  readonly gateway: Command
  readonly hosts: ReadonlyMap<string, { readonly address: string; readonly enter: Command }>
}

/** Starts a process that runs until cleanup, and resolves with its id once it has printed something. */
export async function background(cleanup: AsyncDisposableStack, [program, ...args]: Command): Promise<number> {
  const child = spawn(program!, args, { stdio: ["pipe", "pipe", "inherit"] })
  cleanup.defer(() => void child.kill())
  await once(child.stdout, "readable")
  if (child.stdout.read() === null) throw new Error(`${program} ${args.join(" ")} exited.`)
  return child.pid!
}

export function temporaryFolder(cleanup: AsyncDisposableStack): string {
  const folder = mkdtempSync(join(tmpdir(), "chronik-deploy-"))
  cleanup.defer(() => rmSync(folder, { recursive: true }))
  return folder
}

export async function makeNetwork(cleanup: AsyncDisposableStack, names: ReadonlyArray<string>): Promise<Network> {
  const namespace = (setup: string): Promise<number> =>
    background(cleanup, ["unshare", "--net", "sh", "-ec", `${setup}; ip link set lo up; echo; exec cat`])
  const enter = (pid: number): Command => ["nsenter", `--target=${pid}`, "--net"]
  const bridge = await namespace("ip link add br0 up type bridge; ip address add 10.61.0.1/24 dev br0")
  const hosts = new Map<string, { address: string; enter: Command }>()
  for (const [index, name] of names.entries()) {
    const address = `10.61.0.${index + 2}`
    const pid = await namespace(
      `ip link add eth0 up type veth peer name port${index} netns ${bridge}; ip address add ${address}/24 dev eth0`
    )
    await output([...enter(bridge), "ip", "link", "set", `port${index}`, "up", "master", "br0"])
    hosts.set(name, { address, enter: enter(pid) })
  }
  return { folder: temporaryFolder(cleanup), cleanup, gateway: enter(bridge), hosts }
}

interface SandboxOptions {
  /** The root folder. Changes go to an overlay. */
  readonly root: string
  readonly readOnly: boolean
  /** Pairs of a folder and its mount point. */
  readonly mounts: ReadonlyArray<readonly [string, string]>
  /** `UID:GID` */
  readonly user: string
  /** Each is `NAME=VALUE`. */
  readonly variables: ReadonlyArray<string>
  /** Becomes process 1. */
  readonly command: Command
}

export interface Sandbox {
  readonly exec: (command: Command) => Promise<string>
  readonly isRunning: () => boolean
  /** Signals process 1, and returns its exit code. */
  readonly stop: (signal: NodeJS.Signals) => Promise<number>
  readonly logs: () => string
}

export async function startSandbox(network: Network, name: string, options: SandboxOptions): Promise<Sandbox> {
  const hosts = [...network.hosts].map(([host, { address }]) => `${address} ${host}`)
  const setup = `
    read -r pid _ </proc/self/stat
    mkdir upper work root
    mount -t overlay overlay -o 'lowerdir=${options.root},upperdir=upper,workdir=work' root
    mount -t proc proc root/proc
    mount -t tmpfs -o mode=755 tmpfs root/dev
    cp -a /dev/null /dev/urandom root/dev
    ${options.mounts.map(([from, to]) => `mkdir -p 'root${to}'; mount --bind '${from}' 'root${to}'`).join("\n")}
    echo '127.0.0.1 localhost\n${hosts.join("\n")}' >root/etc/hosts
    hostname ${name}
    ${options.readOnly ? "mount -o remount,bind,ro root" : ""}
    echo "$pid" >&3
    exec "$@" 3>&-`
  const cwd = mkdtempSync(join(network.folder, `${name}-`))
  const inside = ["chroot", `--userspec=${options.user}`, join(cwd, "root"), "env", "-i", ...options.variables]
  const [program, ...enter] = network.hosts.get(name)!.enter
  const unshare = ["unshare", "--mount", "--uts", "--pid"]
  // The outer shell reports a fatal signal as an exit code, like a container engine.
  const shells = ["sh", "-c", '"$@"; exit', "sh", "sh", "-ec", setup, "sh"]
  const child = spawn(program!, [...enter, ...unshare, ...shells, ...inside, ...options.command], {
    cwd,
    stdio: ["pipe", "pipe", "pipe", "pipe"]
  })
  let logs = ""
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (logs += text))
  const exited = once(child, "close").then(([code]) => code as number)
  const pid = await Promise.race([once(child.stdio[3]!, "data").then(Number), exited.then(() => undefined)])
  if (pid === undefined) throw new Error(`Cannot set up the namespaces of ${name}: ${logs}`)
  const isRunning = (): boolean => child.exitCode === null
  const stop = (signal: NodeJS.Signals): Promise<number> => {
    if (isRunning()) process.kill(pid, signal)
    return exited
  }
  network.cleanup.defer(async () => void (await stop("SIGKILL")))
  const exec = (command: Command): Promise<string> =>
    output(["nsenter", `--target=${pid}`, "--net", "--mount", "--uts", "--pid", ...inside, ...command])
  return { exec, isRunning, stop, logs: () => logs }
}
