/** Builds and runs a Compose file with Docker. The ports that the file publishes must be free. */
import { type Command, type Engine, output } from "./Engine.ts"

export const docker: Engine = async (file) => {
  const compose = (...args: Command): Promise<string> =>
    output(["docker", "compose", "--project-name", `chronik-test-${process.pid}`, "--file", file, ...args])
  await compose("build")
  return {
    up: async () => void (await compose("up", "--wait")),
    exec: (service, command) => compose("exec", "-T", "--interactive=false", service, ...command),
    onHost: output,
    remove: async (service, signal) => {
      const container = await compose("ps", "--quiet", service)
      await compose(signal === "SIGTERM" ? "stop" : "kill", service)
      const code = Number(await output(["docker", "wait", container]))
      await compose("rm", "--force", service)
      return code
    },
    logs: () => compose("logs"),
    [Symbol.asyncDispose]: async () => void (await compose("down", "--volumes", "--rmi", "local"))
  }
}
