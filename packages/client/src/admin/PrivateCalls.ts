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
  (connection, request, waitMs) =>
    Effect.filterOrElse(
      connection.requestIfOffered(api, request, waitMs),
      (response) => response !== undefined,
      () => fallback(connection, request, waitMs)
    )

export const importBatches = call(ImportBatchesApi, Overloaded.importBatches)
export const checkImportBacklog = call(CheckImportBacklogApi, Overloaded.checkImportBacklog)
export const commitMirrorOffsets = call(CommitMirrorOffsetsApi, Overloaded.commitMirrorOffsets)
export const resetPartition = call(ResetPartitionApi, Overloaded.resetPartition)
export const alterMembership = call(AlterMembershipApi, Overloaded.alterMembership)
