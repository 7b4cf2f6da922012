/**
 * Builds the Dockerfile with buildah, on a stand-in base image, and runs a Compose file's services in namespaces. It applies
 * their variables, ports, volumes and `read_only`, and the image's user, variables, entry point and health check.
 */
import { existsSync, readFileSync } from "node:fs"
import { join } from "node:path"
import { setTimeout } from "node:timers/promises"
import { REPOSITORY } from "../../install/InstallEnvironment.ts"
import { baseSystem } from "./BaseSystem.ts"
import { type Command, type Engine, output, type Project, servicesOf } from "./Engine.ts"
import { background, makeNetwork, PATH, type Sandbox, startSandbox, temporaryFolder } from "./Sandboxes.ts"

interface Image {
  readonly root: string
  readonly User: string
  readonly Env: ReadonlyArray<string>
  readonly Entrypoint: Command
  readonly Healthcheck: { readonly Test: Command }
}

const HEALTH_CHECKS_MAX = 120

/** Forwards a published port. */
const PROXY = `const [address, host, port, target] = process.argv.slice(1)
net.createServer((socket) => stream.pipeline(socket, net.connect(target, address), socket, () => socket.destroy()))
  .listen(port, host, () => console.log("listening"))`

async function build(folder: string): Promise<Image> {
  const storage = ["--storage-driver=vfs", `--root=${folder}/images`, `--runroot=${folder}/run`]
  const buildah = (...args: Command): Promise<string> => output(["buildah", ...storage, ...args])
  const base = await buildah("from", "scratch")
  await output(["cp", "-a", `${await baseSystem()}/.`, await buildah("mount", base)])
  await buildah("config", "--env", PATH, base)
  const [, name] = /^FROM (\S+)$/m.exec(readFileSync(join(REPOSITORY, "Dockerfile"), "utf8"))!
  const flags = ["--pull-never", "--format=docker", "--isolation=chroot", "--network=host"]
  // The default limits may be above those of this process, which cannot always raise them.
  flags.push("--ulimit=nofile=4096:4096", "--ulimit=nproc=4096:4096")
  const authorities = process.env.NODE_EXTRA_CA_CERTS
  if (authorities) {
    await buildah("copy", base, authorities, "/etc/authorities.pem")
    await buildah("config", "--env", "npm_config_cafile=/etc/authorities.pem", base)
  }
  await buildah("commit", "--rm", "--format=docker", base, `docker.io/library/${name}`)
  await buildah("build", ...flags, "--tag=chronik-effect", ".")
  const { config } = JSON.parse(await buildah("inspect", "--type=image", "chronik-effect")).Docker
  return { ...config, root: await buildah("mount", await buildah("from", "--pull-never", "chronik-effect")) }
}

async function untilHealthy(image: Image, sandbox: Sandbox): Promise<void> {
  for (let checks = 1; ; checks++) {
    await setTimeout(1_000)
    try {
      await sandbox.exec(image.Healthcheck.Test.slice(1))
      return
    } catch (error) {
      if (checks === HEALTH_CHECKS_MAX || !sandbox.isRunning()) throw error
    }
  }
}

async function project(image: Image, file: string): Promise<Project> {
  await using setup = new AsyncDisposableStack()
  const cleanup = setup.use(new AsyncDisposableStack())
  const services = servicesOf(file)
  const network = await makeNetwork(cleanup, [...services.keys()])
  for (const [name, { ports = [] }] of services) {
    const proxy = [...network.gateway, process.execPath, "-e", PROXY, network.hosts.get(name)!.address]
    for (const port of ports) await background(cleanup, [...proxy, ...port.split(":")])
  }
  const sandboxes = new Map<string, Sandbox>()
  const mountOf = async (volume: string): Promise<readonly [string, string]> => {
    const [name, target] = volume.split(":") as [string, string]
    const folder = join(network.folder, name)
    // As in Docker, a new volume is a copy of its mount point.
    if (!existsSync(folder)) await output(["cp", "-a", join(image.root, target), folder])
    return [folder, target]
  }
  setup.move()
  return {
    up: async () => {
      for (const [name, { environment = {}, volumes, read_only = false }] of services) {
        if (sandboxes.get(name)?.isRunning()) continue
        const sandbox = await startSandbox(network, name, {
          root: image.root,
          readOnly: read_only,
          mounts: await Promise.all(volumes.map(mountOf)),
          user: image.User,
          variables: [...image.Env, ...Object.entries(environment).map((pair) => pair.join("="))],
          command: image.Entrypoint
        })
        sandboxes.set(name, sandbox)
      }
      for (const sandbox of sandboxes.values()) await untilHealthy(image, sandbox)
    },
    exec: (service, command) => sandboxes.get(service)!.exec(command),
    onHost: (command) => output([...network.gateway, ...command]),
    remove: (service, signal) => sandboxes.get(service)!.stop(signal),
    logs: async () => [...sandboxes].map(([name, sandbox]) => `${name}:\n${sandbox.logs()}`).join("\n"),
    [Symbol.asyncDispose]: () => cleanup.disposeAsync()
  }
}

export async function buildah(cleanup: AsyncDisposableStack): Promise<Engine> {
  const image = await build(temporaryFolder(cleanup))
  return (file) => project(image, file)
}
