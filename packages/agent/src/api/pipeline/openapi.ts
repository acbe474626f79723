import type { Operation } from "@arctic/client/schema";
import { OPERATIONS, problemSchema, TOKEN_PATH, tokenSchema } from "@arctic/client/schema";
import * as z from "zod";

/** The OpenAPI 3.1 document of the API, generated from the server's table of operations. */
export function openApiDocument(version: string): object {
  const paths: Record<string, Record<string, unknown>> = {};
  for (const [name, operation] of Object.entries(OPERATIONS) as [string, Operation][]) {
    const path = paths[operation.path] ?? {};
    paths[operation.path] = path;
    path[operation.method.toLowerCase()] = operationObject(name, operation);
  }
  paths[TOKEN_PATH] = { post: tokenOperation() };
  return {
    openapi: "3.1.0",
    info: { title: "Arctic", version, license: { name: "Apache-2.0", identifier: "Apache-2.0" } },
    paths,
    components: {
      schemas: { Problem: jsonSchema(problemSchema, "output") },
      parameters: PARAMETERS,
      securitySchemes: {
        bearer: { type: "http", scheme: "bearer", bearerFormat: "JWT" },
        recovery: { type: "apiKey", in: "header", name: "X-Arctic-Recovery" },
      },
    },
  };
}

function operationObject(name: string, operation: Operation): object {
  const { access, body, reply, status, format } = operation;
  const isOpen = access === "public" || access === "own_rule";
  return {
    operationId: name,
    summary: operation.summary,
    ...(isOpen ? {} : { security: [{ bearer: access === "any_token" ? [] : [access] }, { recovery: [] }] }),
    parameters: [
      ...parametersIn("path", operation.params),
      ...parametersIn("query", operation.query),
      ...headersOf(operation),
    ],
    ...(body === undefined
      ? {}
      : {
          requestBody: {
            required: !body.safeParse({}).success,
            content: jsonContent(jsonSchema(body, "input")),
          },
        }),
    responses: {
      [status]: {
        description: status === 201 ? "Created" : "Done",
        ...(reply === undefined
          ? {}
          : { content: { [TYPE_BY_FORMAT[format]]: { schema: jsonSchema(reply, "output") } } }),
      },
      default: { description: "Refused", content: jsonContent({ $ref: "#/components/schemas/Problem" }) },
    },
  };
}

const TYPE_BY_FORMAT = { json: "application/json", event_stream: "text/event-stream" } as const;

/** Streams are not relayed, and only writes take an idempotency key. */
function headersOf({ format, effect, access, condition }: Operation): object[] {
  const names = [
    ...(format === "json" && (access !== "own_rule" || effect === "read") ? ["PeerToAnswer"] : []),
    ...(effect === "write" && access !== "own_rule" ? ["IdempotencyKey"] : []),
    ...(condition === undefined ? [] : [condition]),
  ];
  return names.map((name) => ({ $ref: `#/components/parameters/${name}` }));
}

const PARAMETERS = {
  IfMatch: {
    name: "If-Match",
    in: "header",
    required: false,
    description: "The service's etag as it was read; 412 if the service has changed since",
    schema: { type: "string" },
  },
  IfNoneMatch: {
    name: "If-None-Match",
    in: "header",
    required: false,
    description: "412 if the source peer has a service of this name",
    schema: { const: "*" },
  },
  PeerToAnswer: {
    name: "X-Arctic-Peer",
    in: "header",
    required: false,
    description: "The peer that should answer; the called peer relays the request to it",
    schema: { type: "string" },
  },
  IdempotencyKey: {
    name: "Idempotency-Key",
    in: "header",
    required: false,
    description: "Identifies the write: if it is sent again within a day, it is answered but not carried out again",
    schema: { type: "string", pattern: "^[A-Za-z0-9_-]{16,64}$" },
  },
} as const;

function tokenOperation(): object {
  const schema = {
    type: "object",
    required: ["grant_type"],
    properties: {
      grant_type: { const: "client_credentials" },
      client_id: { type: "string" },
      client_secret: { type: "string" },
      scope: { type: "string" },
    },
  };
  return {
    operationId: "issueToken",
    summary: "Issues a token for client credentials (RFC 6749 section 4.4)",
    requestBody: {
      required: true,
      content: { "application/x-www-form-urlencoded": { schema }, ...jsonContent(schema) },
    },
    responses: {
      200: { description: "Done", content: jsonContent(jsonSchema(tokenSchema, "output")) },
      default: { description: "Refused", content: jsonContent({ $ref: "#/components/schemas/Problem" }) },
    },
  };
}

function parametersIn(place: "path" | "query", schema: z.ZodType): object[] {
  const { properties = {}, required = [] } = jsonSchema(schema, "input") as {
    properties?: Record<string, object>;
    required?: readonly string[];
  };
  return Object.entries(properties).map(([name, property]) => ({
    name,
    in: place,
    required: place === "path" || required.includes(name),
    schema: property,
  }));
}

function jsonContent(schema: object): object {
  return { "application/json": { schema } };
}

/**
 * JSON Schema cannot express custom checks, such as those for ids. Such fields appear as strings unless `meta` names
 * another type.
 */
function jsonSchema(schema: z.ZodType, io: "input" | "output"): object {
  const { $schema: _, ...document } = z.toJSONSchema(schema, {
    io,
    unrepresentable: "any",
    override: ({ zodSchema, jsonSchema: target }) => {
      if (zodSchema._zod.def.type === "custom") target.type ??= "string";
    },
  });
  return document;
}
