import { execFileSync } from "node:child_process"
import { once } from "node:events"
import { type AddressInfo, createServer } from "node:net"
import { expect, it } from "vitest"
import { freePort, isFree, takePort } from "./Ports.ts"

it("a port that is in use is skipped", async () => {
  await using server = createServer().listen(0, "127.0.0.1")
  await once(server, "listening")
  const { port } = server.address() as AddressInfo
  expect([await isFree(port), await takePort(port)]).toEqual([false, false])
})

it("a port that was given out is free for its broker, and given to no other process", async () => {
  const port = await freePort()
  expect(await isFree(port)).toBe(true)
  const program = `import { takePort } from "${new URL("./Ports.ts", import.meta.url)}"; console.log(String(await takePort(${port})))`
  expect(execFileSync(process.execPath, ["--input-type=module", "-e", program], { encoding: "utf8" })).toBe("false\n")
})
