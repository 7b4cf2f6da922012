/** Stands in for the network plugin, the cluster's DNS and kube-proxy: a bridge, a shared hosts file and TCP proxies. */
import { writeFileSync } from "node:fs"
import { connect, createServer } from "node:net"
import { type ApiObject, api, CORE, HOST, SERVICE_NETWORK } from "./ControlPlane.ts"
import { run } from "./Programs.ts"

const HOSTS_BYTES = 4_096
let pods = 0
/** The target of each address that has a proxy. */
const routes = new Map<string, { readonly host: string; readonly port: number } | undefined>()

/** The caller must have its own network and mount namespaces. */
export async function startNetwork(): Promise<void> {
  writeFileSync("hosts", "127.0.0.1 localhost\n")
  writeFileSync("resolv.conf", "nameserver 127.0.0.1\n")
  await run(
    "sh -ec",
    `mount --bind hosts /etc/hosts; mount --bind resolv.conf /etc/resolv.conf; mount -t tmpfs run /run
    ip link set lo up; ip link add pods address 02:00:00:00:00:01 type bridge; ip link set pods up
    ip address add ${HOST}/24 dev pods; ip route add local ${SERVICE_NETWORK} dev lo`
  )
}

/** Creates a network namespace, and returns its address, which is also its name. No address is used twice. */
export async function addPodNetwork(): Promise<string> {
  const address = `10.62.0.${1 + ++pods}`
  await run(
    "sh -ec",
    `ip netns add $0; ip link add pod${pods} type veth peer eth0 netns $0; ip link set pod${pods} master pods up
    ip -n $0 link set lo up; ip -n $0 link set eth0 up; ip -n $0 address add $0/24 dev eth0
    ip -n $0 route add default via ${HOST}`,
    address
  )
  return address
}

function proxy(host: string, port: number): string {
  const key = `${host}:${port}`
  if (routes.has(key)) return key
  createServer({ noDelay: true }, (client) => {
    const target = routes.get(key)
    if (target === undefined) return void client.destroy()
    const server = connect({ ...target, noDelay: true }).on("error", () => client.destroy())
    client.on("error", () => server.destroy())
    client.pipe(server).pipe(client)
  }).listen(port, host)
  return key
}

/** Applies the endpoints that the controller manager has derived from the Services. */
export async function syncServices(): Promise<void> {
  const services = await api(`${CORE}/services?fieldSelector=metadata.name!=kubernetes`)
  const slices = await api("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices")
  const hosts = ["127.0.0.1 localhost"]
  for (const key of routes.keys()) routes.set(key, undefined)
  for (const { metadata, spec } of services.items) {
    const domain = `${metadata.name}.default.svc`
    const endpoints = slices.items
      .filter((slice: ApiObject) => slice.metadata.labels["kubernetes.io/service-name"] === metadata.name)
      .flatMap((slice: ApiObject) => slice.endpoints ?? [])
      .filter((endpoint: ApiObject) => endpoint.conditions.ready)
    if (spec.clusterIP === "None") {
      for (const { addresses, hostname } of endpoints) hosts.push(`${addresses[0]} ${hostname}.${domain}`)
      continue
    }
    hosts.push(`${spec.clusterIP} ${domain}`)
    for (const { port, targetPort, nodePort } of spec.ports) {
      const target = endpoints[0] && { host: endpoints[0].addresses[0], port: targetPort }
      routes.set(proxy(spec.clusterIP, port), target)
      if (nodePort !== undefined) routes.set(proxy(HOST, nodePort), target)
    }
  }
  // The file is mounted, so it cannot be replaced, and no reader may see it truncated.
  writeFileSync("hosts", hosts.join("\n").padEnd(HOSTS_BYTES, "\n"), { flag: "r+" })
}
