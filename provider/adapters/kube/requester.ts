import { omitUndefined } from "../../basics/omit-undefined";
import { ApiError, MkeError } from "../../basics/errors";
import { type Apis, createApis, sendOrThrow } from "./apis";
import { CONFLICT, GONE, KubeError, NOT_FOUND } from "./errors";
import { PAGE_SIZE } from "./index";
import { JsonReader, MalformedResponseError } from "./json-reader";
import type { LineHandler, Transport } from "./transport";

const LIST_ATTEMPTS = 5;

/** The pagination parameters of a list request. */
export interface PageParams {
    readonly limit: number;
    readonly _continue?: string;
}

/**
 * One page of a list. The pagination token is `_continue` in the models of @kubernetes/client-node, and `continue` in
 * raw JSON.
 */
export interface ListPage<T> {
    readonly items: readonly T[];
    readonly metadata?: { readonly _continue?: string; readonly continue?: string };
}

export interface VersionedList<T> {
    readonly items: readonly T[];
    readonly resourceVersion: string | undefined;
}

type Query = Readonly<Record<string, string>>;

/** Converts an object's raw JSON. Throws a MalformedResponseError if it does not match the kind's schema. */
export type Parse<T> = (json: unknown) => T;

/** Identifies a resource type to CustomObjectsApi. */
export interface CustomKind {
    readonly group: string;
    readonly version: string;
    readonly plural: string;
}

/**
 * Sends Kubernetes API requests, and handles their pagination and errors. The first request loads the library
 * @kubernetes/client-node.
 */
export class KubeRequester {
    private apis: Promise<Apis> | undefined;

    constructor(private readonly transport: Transport) {}

    /** Throws a KubeError for an unsuccessful status, or the transport's error. client-node's errors never escape. */
    async request<T>(call: (apis: Apis) => Promise<T>): Promise<T> {
        this.apis ??= createApis(this.transport);
        const apis = await this.apis;
        try {
            return await call(apis);
        } catch (error) {
            throw error instanceof MkeError ? error : this.toParseError(error);
        }
    }

    /** Returns undefined if the object does not exist. */
    find<T>(call: (apis: Apis) => Promise<T>): Promise<T | undefined> {
        return ignoringStatuses([NOT_FOUND], this.request(call));
    }

    /** Like `find`, but skips client-node's models. */
    findRaw<T>(path: string, parse: (json: unknown) => T): Promise<T | undefined> {
        return this.find(async ({ get }) => parse(JSON.parse(await get(path))));
    }

    /** Returns false if the preconditions fail. A missing object counts as deleted. */
    async remove(call: (apis: Apis) => Promise<unknown>): Promise<boolean> {
        const removal = this.find(call).then(() => true);
        return (await ignoringStatuses([CONFLICT], removal)) ?? false;
    }

    /** Reads all pages. Starts over if etcd compacts the list's resourceVersion before the last page is read. */
    async list<T>(fetchPage: (apis: Apis, page: PageParams) => Promise<ListPage<T>>): Promise<readonly T[]> {
        const listAll = (): Promise<readonly T[]> =>
            this.request((apis) => fetchAllPages((params) => fetchPage(apis, params)));
        for (let attempt = 1; attempt < LIST_ATTEMPTS; attempt += 1) {
            const items = await ignoringStatuses([GONE], listAll());
            if (items !== undefined) return items;
        }
        return listAll();
    }

    /** Like `list`, but skips client-node's models, whose deserialisation dominates the cost of a large list. */
    async listRaw<T>(path: string, parse: Parse<T>, query: Query = {}): Promise<readonly T[]> {
        return (await this.listWithVersion(path, parse, query)).items;
    }

    /** Like `listRaw`, with the resourceVersion that all pages of the list share. */
    async listWithVersion<T>(path: string, parse: Parse<T>, query: Query = {}): Promise<VersionedList<T>> {
        let resourceVersion: string | undefined;
        const items = await this.list(async ({ get }, { limit, _continue }) => {
            const page = { ...query, limit: String(limit), ...(_continue !== undefined && { continue: _continue }) };
            const json: unknown = JSON.parse(await get(`${path}?${new URLSearchParams(page).toString()}`));
            resourceVersion = JsonReader.of(json).object("metadata").string("resourceVersion");
            return parseListPage(json, parse);
        });
        return { items, resourceVersion };
    }

    /** Like `findRaw`, but without the object's content, which may be large and secret. */
    findMetadata<T>(path: string, parse: Parse<T>): Promise<T | undefined> {
        const headers = { Accept: "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1" };
        return this.find(async () => {
            const { text } = await sendOrThrow(this.transport, { method: "GET", path, headers });
            return parse(JSON.parse(text));
        });
    }

    /** Lists objects without their content, which may be large and secret. */
    listMetadata<T>(path: string, parse: Parse<T>, labelSelector: string): Promise<readonly T[]> {
        const headers = { Accept: "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1" };
        const query = new URLSearchParams({ labelSelector }).toString();
        return this.request(async () => {
            const { text } = await sendOrThrow(this.transport, { method: "GET", path: `${path}?${query}`, headers });
            return parseListPage(JSON.parse(text), parse).items;
        });
    }

    /** Creates or merge-patches an object as raw JSON, which keeps the fields that client-node's models lack. */
    async writeRaw(method: "POST" | "PATCH", path: string, content: unknown, extraHeaders: Query = {}): Promise<void> {
        const type = method === "POST" ? "application/json" : "application/merge-patch+json";
        const headers = { "Content-Type": type, ...extraHeaders };
        await sendOrThrow(this.transport, { method, path, headers, body: JSON.stringify(content) });
    }

    /** Creates an object from raw JSON, and parses the object that the server has admitted. */
    createRaw<T>(path: string, content: unknown, parse: Parse<T>): Promise<T> {
        const headers = { "Content-Type": "application/json" };
        const request = { method: "POST", path, headers, body: JSON.stringify(content) } as const;
        return this.request(async () => parse(JSON.parse((await sendOrThrow(this.transport, request)).text)));
    }

    /** Passes each line of a successful response to `onLine` as it arrives, until `onLine` returns true. */
    async readLines(path: string, onLine: LineHandler): Promise<void> {
        await this.transport.send({ method: "GET", path, onLine });
    }

    /** Lists across all namespaces. Returns an empty list if the CRD is not installed. */
    async listCustom<T>(kind: CustomKind, parse: Parse<T>): Promise<readonly T[]> {
        const items = this.list(async ({ custom }, page) =>
            parseListPage(await custom.listClusterCustomObject({ ...kind, ...page }), parse),
        );
        return (await ignoringStatuses([NOT_FOUND], items)) ?? [];
    }

    private toParseError(error: unknown): ApiError {
        const what = `cannot parse the response (${describeWithoutContent(error)})`;
        return new ApiError({ stage: "calling the Kubernetes API", host: this.transport.address, what });
    }
}

/** Omits the message of a library's error, because it may quote the response. */
function describeWithoutContent(error: unknown): string {
    if (error instanceof MalformedResponseError) return error.message;
    return error instanceof Error ? error.name : typeof error;
}

export function withPreconditions(preconditions: { uid?: string; resourceVersion?: string }): object {
    return { kind: "DeleteOptions", apiVersion: "v1", preconditions };
}

/** Returns undefined if the call fails with one of these HTTP statuses. */
export async function ignoringStatuses<T>(statuses: readonly number[], call: Promise<T>): Promise<T | undefined> {
    try {
        return await call;
    } catch (error) {
        if (error instanceof KubeError && statuses.includes(error.code)) return undefined;
        throw error;
    }
}

/** Requires `items`, so that a malformed response is not mistaken for an empty list. */
export function parseListPage<T>(json: unknown, parse: Parse<T>): ListPage<T> {
    const list = JsonReader.of(json);
    const continueToken = list.object("metadata").string("continue");
    return { items: list.requiredArray("items").map(parse), metadata: omitUndefined({ continue: continueToken }) };
}

async function fetchAllPages<T>(fetchPage: (page: PageParams) => Promise<ListPage<T>>): Promise<readonly T[]> {
    const allItems: T[] = [];
    let continueToken: string | undefined;
    do {
        const { items, metadata } = await fetchPage({
            limit: PAGE_SIZE,
            ...(continueToken !== undefined && { _continue: continueToken }),
        });
        allItems.push(...items);
        const nextToken = (metadata?._continue ?? metadata?.continue) || undefined;
        if (nextToken !== undefined && nextToken === continueToken)
            throw new MalformedResponseError("list pagination does not advance");
        continueToken = nextToken;
    } while (continueToken !== undefined);
    return allItems;
}
