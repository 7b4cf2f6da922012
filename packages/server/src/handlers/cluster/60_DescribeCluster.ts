/**
 * DescribeCluster (key 60): returns the cluster id and the brokers, for admin clients.
 *
 * Versions: flexible from v0; v1 endpoint type (1 brokers, 2 controllers); v2 fenced brokers on request.
 *
 * A request for controller endpoints gets MISMATCHED_ENDPOINT_TYPE. Authorized operations are included only on request.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  DescribeClusterApi,
  type DescribeClusterRequest,
  type DescribeClusterResponse
} from "@chronik-effect/core/protocol/messages/60_DescribeCluster.ts"
import { Effect } from "effect"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { makeClientView } from "../../metadata/ClientView.ts"
import { type BrokerView, CLUSTER_OPERATIONS, OPERATIONS_NOT_REQUESTED } from "../../metadata/ClusterView.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import type { Handler } from "../request/Handler.ts"

const BROKERS = 1
const CONTROLLERS = 2

export const make = Effect.gen(function* () {
  const store = yield* MetadataStore
  const viewFor = yield* makeClientView
  const { nodeId: self } = yield* NodeConfig
  const rank = ({ nodeId, fenced }: BrokerView): number => (nodeId === self ? 0 : fenced ? 2 : 1)
  const adminPortsOf = (all: ReadonlyArray<BrokerView>): DescribeClusterResponse["adminPorts"] =>
    all
      .toSorted((a, b) => rank(a) - rank(b))
      .map(({ nodeId, endpoint }) => ({
        nodeId,
        kafkaHost: endpoint.host,
        ...(store.image().brokers.get(nodeId)?.adminAddress ?? { host: "", port: -1 })
      }))

  const handler: Handler<DescribeClusterRequest, DescribeClusterResponse> = {
    api: DescribeClusterApi,
    handle: (request, { listener }) =>
      Effect.sync(() => {
        const image = store.image()
        if (request.endpointType !== BROKERS) return rejected(request.endpointType)
        const { all, live, controllerId } = viewFor(listener)
        const shown = request.includeFencedBrokers ? all : live
        return {
          throttleTimeMs: 0,
          errorCode: ErrorCode.NONE,
          errorMessage: null,
          endpointType: BROKERS,
          clusterId: image.clusterId,
          controllerId,
          // With an authorizer, the guard decides.
          listVisibility: request.list ? "whole" : "",
          adminPorts: request.includeAdminPorts ? adminPortsOf(all) : [],
          brokers: shown.map(({ nodeId, endpoint, rack, fenced }) => ({
            brokerId: nodeId,
            host: endpoint.host,
            port: endpoint.port,
            rack,
            isFenced: fenced
          })),
          clusterAuthorizedOperations: request.includeClusterAuthorizedOperations
            ? CLUSTER_OPERATIONS
            : OPERATIONS_NOT_REQUESTED
        }
      })
  }
  return handler
})

const rejected = (endpointType: number): DescribeClusterResponse => ({
  throttleTimeMs: 0,
  errorCode: endpointType === CONTROLLERS ? ErrorCode.MISMATCHED_ENDPOINT_TYPE : ErrorCode.UNSUPPORTED_ENDPOINT_TYPE,
  errorMessage:
    endpointType === CONTROLLERS
      ? "The request was sent to an endpoint of type BROKER, but we wanted an endpoint of type CONTROLLER"
      : `Unsupported endpoint type ${endpointType}`,
  endpointType: BROKERS,
  clusterId: "",
  controllerId: -1,
  brokers: [],
  listVisibility: "",
  adminPorts: [],
  clusterAuthorizedOperations: OPERATIONS_NOT_REQUESTED
})
