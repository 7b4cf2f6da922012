/** The transport between virtual clients and simulated nodes, which delays or loses requests and responses. */
import type { Kernel } from "../kernel/Kernel.ts"
import type { Options } from "../kernel/Options.ts"
import type { ClientPort, ClientRequest, ClientResponse } from "../workload/ClientPort.ts"
import type { SimNode } from "./SimNode.ts"

export const clientPort = (kernel: Kernel, nodes: ReadonlyArray<SimNode>, options: Options): ClientPort => {
  const random = kernel.stream("client connections")
  const delayMs = () => options.delayMs * random.fraction() + options.jitterMs * random.fraction() * random.fraction()
  /** Calls `arrive` later, or never. */
  const travel = (label: string, arrive: () => void) => {
    if (!random.chance(options.lossChance)) kernel.after(delayMs(), label, arrive)
  }
  return {
    nodes: nodes.map(({ node }) => node),
    ask: (_client: number, node: number, request: ClientRequest, onResponse: (response: ClientResponse) => void) => {
      const target = nodes[node - 1]!
      travel(`client asks ${node}`, () => {
        let responded = false
        target.request(request, (response) => {
          if (responded) return
          responded = true
          travel(`${node} answers`, () => onResponse(response))
        })
      })
    }
  }
}
