import { defined } from "../../basics/defined";
import { ApiError, MkeError } from "../../basics/errors";
import { type Apis, openApis } from "./apis";
import { KubeError } from "./errors";
import { Fields, UnreadableError } from "./fields";
import type { Transport } from "./transport";

const NOT_FOUND = 404;
const CONFLICT = 409;
const GONE = 410;
/** Typed lists of many big Nodes would block this process. */
const PAGE_SIZE = 100;
const LIST_ATTEMPTS = 5;

/** What a list is asked with, besides its own parameters. */
export interface Page {
    readonly limit: number;
    readonly _continue?: string;
}

/** A model has `_continue`, the JSON of custom objects `continue`. */
export interface List<T> {
    readonly items: readonly T[];
    readonly metadata?: { readonly _continue?: string; readonly continue?: string };
}

/** Makes ours of an object as it came; throws where it is none. */
export type Parse<T> = (json: unknown) => T;

/** As CustomObjectsApi wants it. */
export interface CustomKind {
    readonly group: string;
    readonly version: string;
    readonly plural: string;
}

/** The calls of one client. client-node is loaded with the first of them. */
export class Calls {
    private apis: Promise<Apis> | undefined;

    constructor(private readonly transport: Transport) {}

    /** Fails with KubeError for an answer that is no success, with the transport's own errors, and with nothing of client-node's. */
    async ask<T>(call: (apis: Apis) => Promise<T>): Promise<T> {
        this.apis ??= openApis(this.transport);
        const apis = await this.apis;
        try {
            return await call(apis);
        } catch (error) {
            throw error instanceof MkeError ? error : this.unreadable(error);
        }
    }

    /** undefined: there is none. */
    find<T>(call: (apis: Apis) => Promise<T>): Promise<T | undefined> {
        return unless([NOT_FOUND], this.ask(call));
    }

    /** Missing is fine and true; false when the preconditions do not hold. */
    async remove(call: (apis: Apis) => Promise<unknown>): Promise<boolean> {
        const removal = this.find(call).then(() => true);
        return (await unless([CONFLICT], removal)) ?? false;
    }

    /** In pages. Where the version that they show is compacted away meanwhile, from the start again. */
    async list<T>(page: (apis: Apis, page: Page) => Promise<List<T>>): Promise<readonly T[]> {
        const all = (): Promise<readonly T[]> => this.ask((apis) => allPages((one) => page(apis, one)));
        for (let attempt = 1; attempt < LIST_ATTEMPTS; attempt += 1) {
            const items = await unless([GONE], all());
            if (items !== undefined) return items;
        }
        return all();
    }

    /** The same at a path, without client-node's models: they take longer over many big objects than all else of a look. */
    listAt<T>(path: string, parse: Parse<T>, query: Readonly<Record<string, string>> = {}): Promise<readonly T[]> {
        return this.list(async ({ get }, { limit, _continue }) => {
            const page = { ...query, limit: String(limit), ...(_continue !== undefined && { continue: _continue }) };
            return parsedList(JSON.parse(await get(`${path}?${new URLSearchParams(page).toString()}`)), parse);
        });
    }

    /** In all namespaces, where it has any. None where the CRD is not installed (yet). */
    async listCustom<T>(kind: CustomKind, parse: Parse<T>): Promise<readonly T[]> {
        const items = this.list(async ({ custom }, page) =>
            parsedList(await custom.listClusterCustomObject({ ...kind, ...page }), parse),
        );
        return (await unless([NOT_FOUND], items)) ?? [];
    }

    /** Messages of others may quote what the server sent. */
    private unreadable(error: unknown): ApiError {
        const isOurs = error instanceof UnreadableError;
        const kind = isOurs ? error.message : error instanceof Error ? error.name : typeof error;
        const what = `cannot parse the response (${kind})`;
        return new ApiError({ stage: "calling the Kubernetes API", host: this.transport.address, what });
    }
}

interface DeleteOptions {
    readonly kind: string;
    readonly apiVersion: string;
    readonly preconditions: { readonly uid?: string; readonly resourceVersion?: string };
}

export function onlyWith(preconditions: DeleteOptions["preconditions"]): DeleteOptions {
    return { kind: "DeleteOptions", apiVersion: "v1", preconditions };
}

/** undefined for the statuses that are an answer too. */
export async function unless<T>(statuses: readonly number[], call: Promise<T>): Promise<T | undefined> {
    try {
        return await call;
    } catch (error) {
        if (error instanceof KubeError && statuses.includes(error.code)) return undefined;
        throw error;
    }
}

/** Of a list as it came. One without items would say that there are none. */
export function parsedList<T>(json: unknown, parse: Parse<T>): List<T> {
    const list = Fields.of(json);
    const next = list.inner("metadata").text("continue");
    return { items: list.all("items").map(parse), metadata: defined({ continue: next }) };
}

async function allPages<T>(page: (page: Page) => Promise<List<T>>): Promise<readonly T[]> {
    const found: T[] = [];
    let next: string | undefined;
    do {
        const { items, metadata } = await page({ limit: PAGE_SIZE, ...(next !== undefined && { _continue: next }) });
        found.push(...items);
        const after = (metadata?._continue ?? metadata?.continue) || undefined;
        if (after !== undefined && after === next) throw new UnreadableError("list pagination does not advance");
        next = after;
    } while (next !== undefined);
    return found;
}
