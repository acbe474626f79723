import * as z from "zod";
import { clientId } from "../schema/fields.ts";
import {
  clusterCredentialsSchema,
  createCredentialSchema,
  createdCredentialSchema,
  credentialListQuery,
  credentialListSchema,
  deleteCredentialQuery,
  rotatedSchema,
  rotateSchema,
} from "../schema/index.ts";
import { base, type Operation } from "./operation.ts";

const oneClient = z.strictObject({ client_id: clientId });

/** Operations on clients of the API and their secrets. */
export const credentialOperations = {
  listCredentials: {
    ...base,
    method: "GET",
    path: "/v1/credentials",
    access: "credentials.read",
    summary: "The clients of the cluster, without their secrets",
    query: credentialListQuery,
    reply: credentialListSchema,
  },
  createCredential: {
    ...base,
    method: "POST",
    path: "/v1/credentials",
    access: "credentials.write",
    effect: "write",
    place: "entry",
    summary: "Creates a client with at most the caller's scopes",
    body: createCredentialSchema,
    reply: createdCredentialSchema,
    status: 201,
  },
  deleteCredential: {
    ...base,
    method: "DELETE",
    path: "/v1/credentials/{client_id}",
    access: "credentials.write",
    effect: "write",
    license: "exempt",
    summary: "Revokes a client that the caller created, directly or through other clients; its tokens end, too",
    params: oneClient,
    query: deleteCredentialQuery,
    reply: undefined,
    status: 204,
  },
  getClusterCredentials: {
    ...base,
    method: "GET",
    path: "/v1/cluster/credentials",
    access: "admin",
    summary: "The shared client, and until when each of its secrets is accepted; not the secrets themselves",
    reply: clusterCredentialsSchema,
  },
  rotateClusterCredentials: {
    ...base,
    method: "POST",
    path: "/v1/cluster/credentials/rotate",
    access: "credentials.write",
    effect: "write",
    summary:
      "Gives the shared client a new secret; only that client may request it. The previous secret works for another 24 hours, or ends now",
    body: rotateSchema,
    reply: rotatedSchema,
  },
} as const satisfies Record<string, Operation>;
