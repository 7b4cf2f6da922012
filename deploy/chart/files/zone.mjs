/** Prints the label of this pod's host that the value "zones.nodeLabel" names. */
import { readFileSync } from "node:fs"

const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port, HOST_NAME, ZONE_LABEL } = process.env

try {
  const token = readFileSync("/var/run/secrets/kubernetes.io/serviceaccount/token", "utf8")
  const response = await fetch(`https://${host.includes(":") ? `[${host}]` : host}:${port}/api/v1/nodes/${HOST_NAME}`, {
    headers: { authorization: `Bearer ${token}` },
    signal: AbortSignal.timeout(10_000)
  })
  if (!response.ok) throw new Error(await response.text())
  const zone = (await response.json()).metadata.labels?.[ZONE_LABEL]
  if (!zone) throw new Error("The label does not exist. Add it, or change zones.nodeLabel.")
  console.log(zone)
} catch (error) {
  console.error(`Cannot read the label ${ZONE_LABEL} of the host ${HOST_NAME}: ${(error.cause ?? error).message}`)
  process.exitCode = 1
}
