/**
 * The calls that only chronik-effect has (docs/internals/private-calls.md). Each connection decides whether to use the
 * older encoding, because a cluster has nodes of two releases during an upgrade.
 */

import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Descriptor.ts"
import { AlterMembershipApi } from "@chronik-effect/core/protocol/private/AlterMembership.ts"
import { CheckImportBacklogApi } from "@chronik-effect/core/protocol/private/CheckImportBacklog.ts"
import { CommitMirrorOffsetsApi } from "@chronik-effect/core/protocol/private/CommitMirrorOffsets.ts"
import { ImportBatchesApi } from "@chronik-effect/core/protocol/private/ImportBatches.ts"
import { ResetPartitionApi } from "@chronik-effect/core/protocol/private/ResetPartition.ts"
import * as Effect from "effect/Effect"
import * as Overloaded from "../compatibility/OverloadedRequests.ts"

const call =
  <Wire, Req extends Partially<Wire>, Res>(
    api: Api<Wire, Res>,
    fallback: Overloaded.Call<Req, Res>
  ): Overloaded.Call<Req, Res> =>
  (connection, request, waitMs) => {
    const { address, passesPrivateCalls: passes } = connection
    if (!connection.offeredPrivately.has(api.key) || passes.get(address) === false)
      return fallback(connection, request, waitMs)
    return connection.request(api, request, waitMs).pipe(
      Effect.tap(() => Effect.sync(() => passes.set(address, true))),
      Effect.tapError(() =>
        Effect.sync(() => {
          // A proxy may forward the announcement and still reject the key. The caller's retry then uses the fallback.
          if (!connection.isOpen && !passes.has(address)) passes.set(address, false)
        })
      )
    )
  }

export const importBatches = call(ImportBatchesApi, Overloaded.importBatches)
export const checkImportBacklog = call(CheckImportBacklogApi, Overloaded.checkImportBacklog)
export const commitMirrorOffsets = call(CommitMirrorOffsetsApi, Overloaded.commitMirrorOffsets)
export const resetPartition = call(ResetPartitionApi, Overloaded.resetPartition)
export const alterMembership = call(AlterMembershipApi, Overloaded.alterMembership)
