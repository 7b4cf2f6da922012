/**
 * `npm run test:systemd`: checks the unit with systemd-analyze, and runs the commands of docs/deployment.md#three-secured-nodes
 * on three fresh Debian systems in namespaces. Only `npm ci` is left out, and `scp` and `systemctl` have stand-ins.
 */
import { deepStrictEqual, match, rejects } from "node:assert"
import { mkdirSync, readFileSync } from "node:fs"
import { join } from "node:path"
import { REPOSITORY, run } from "../../install/InstallEnvironment.ts"
import { baseSystem } from "../image/BaseSystem.ts"
import { output } from "../image/Engine.ts"
import { makeNetwork, PATH, startSandbox } from "../image/Sandboxes.ts"

const UNIT = "deploy/chronik.service"
const HOSTS = ["a.example.com", "b.example.com", "c.example.com"]
const SECTIONS = readFileSync(join(REPOSITORY, "docs/deployment.md"), "utf8").split(/^### /m)
const CAUGHT_UP = `timeout 120 sh -c 'until node -e "$0"; do sleep 1; done' \
  'fetch("http://127.0.0.1:9094/caught-up").then(({ ok }) => process.exit(ok ? 0 : 1))'`

function step(number: number): string {
  const section = SECTIONS.find((text) => text.startsWith(`${number}. `))!
  return Array.from(section.matchAll(/^```sh\n(.*?)^```$/gms), ([, script]) => script).join("")
}

if (process.getuid?.() !== 0) throw new Error("Run this as root, with systemd-analyze, mmdebstrap and iproute2.")
deepStrictEqual(await run("systemd-analyze", ["verify", UNIT], { cwd: REPOSITORY, stderr: true }), "")
const security = await output(["systemd-analyze", "security", "--offline=true", "--threshold=20", UNIT])
console.log(`ok  systemd-analyze: ${/Overall.*/.exec(security)![0]}`)

await using cleanup = new AsyncDisposableStack()
const network = await makeNetwork(cleanup, HOSTS)
const root = await baseSystem()
const shells = await Promise.all(
  HOSTS.map(async (host) => {
    const home = join(network.folder, `root@${host}:/root`)
    mkdirSync(home, { recursive: true, mode: 0o700 })
    const sandbox = await startSandbox(network, host, {
      root,
      readOnly: false,
      mounts: [
        [home, "/root"],
        [import.meta.dirname, "/usr/local/sbin"]
      ],
      user: "0:0",
      variables: [PATH, "HOME=/root"],
      command: ["cat"]
    })
    return (script: string): Promise<string> =>
      sandbox.exec(["bash", "-ec", `trap 'cat /var/log/chronik' ERR\n${script}`])
  })
)
const [first, second, third] = [shells[0]!, shells[1]!, shells[2]!]

const onWorkstation = (script: string): Promise<string> =>
  output(["env", `HOME=${network.folder}`, "bash", "-ec", script])
const workstation = `scp() { cp "$1" "$2" "$HOME/$3"; }\n${step(1).replace("npm ci && ", "")}`
await onWorkstation(workstation)
for (const shell of shells) await shell(step(2))
await first(step(3))
match(await first(step(4) + step(5)), /\nhello$/)
console.log("ok  steps 1 to 5")

const shop = "--user shop --password-file /root/chronik/shop.password --tls-ca /etc/chronik/ca.pem"
await rejects(first(`chronik-effect topic delete orders ${shop}`), /TOPIC_AUTHORIZATION_FAILED/)
await rejects(first("chronik-effect fibers"), /admin key/)
await second(`${step(4)}chronik-effect doctor; chronik-effect fibers --admin https://localhost:9094`)
console.log("ok  the ACLs and the admin key apply")

await third(`systemctl stop chronik; chown -R root /var/lib/chronik/*; systemctl start chronik; ${CAUGHT_UP}`)
await first(`systemctl stop chronik; rm -r /var/lib/chronik; systemctl start chronik; ${CAUGHT_UP}`)
deepStrictEqual(await first(`chronik-effect consume orders ${shop}`), "hello")
console.log("ok  a node starts on root's files, and on an empty disk")

const secrets = "cd ~/chronik-setup; sha256sum ca.* admin.* metrics.key cluster.secret"
const before = await onWorkstation(secrets)
await onWorkstation(workstation.replace(/^npm pack.*/m, ""))
deepStrictEqual(await onWorkstation(secrets), before)
console.log("ok  repeating step 1 keeps the CA and the secrets")
