/**
 * Watches the program's requests to the engine's resource monitor. Only there are a resource's resolved inputs, the
 * result of its step and the end of the program all visible. A transformation sees none of them.
 */
import type * as Messages from "@pulumi/pulumi/proto/resource_pb";
import { readArgumentsOfAncestor, readArgumentsOfChild } from "../../provider/adapters/local/engine-arguments";
import { messageOf } from "../../provider/basics/errors";
import { isNodeUrn } from "../../provider/model/program/owner";
import { parsePulumiCommand, type PulumiCommand } from "../../provider/model/program/pulumi-command";
import { asString, objectAt, objectOrEmpty, type RawObject } from "../../provider/model/raw-object";
import { listLinkInputs } from "../declared-nodes";
import { oncePerRun } from "../program-run";
import { loadSdkModule, sdk } from "../program-sdk";
import { internalsOf, requireMembers } from "../sdk-internals";
import { findResource, withoutSecretMarks } from "../stored-state";
import { isMachineType } from "./stored-machines";

/** What this run has done with a node, or with a resource that may be a machine. */
export interface Registration {
    /** A resource that `--target` leaves out has succeeded, and has its stored ID and outputs. */
    readonly result: "succeeded" | "failed" | "skipped";
    /** Empty if the resource does not exist, or if a preview replaces it. */
    readonly id: string;
    readonly outputs: RawObject;
    /** `deletedWith` does not count: it spares the machine only in a run that deletes the other resource. */
    readonly isRetained?: boolean;
    /** A node's `host` and `triggers`, unless `ignoreChanges` names them. */
    readonly links?: Readonly<Record<string, { readonly value: unknown; readonly sources: readonly string[] }>>;
}

export interface MachineRequest {
    readonly urn: string;
    readonly inputs: RawObject;
    readonly isRetained: boolean;
    readonly deletesFirst: boolean;
    readonly mayBeRenamed: boolean;
}

/** The names of registered hooks. */
export type HookNames = Partial<
    Record<"beforeCreate" | "beforeDelete" | "beforeUpdate" | "afterUpdate" | "onError", string>
>;

interface Guards {
    /** The hooks are added to the user's own. */
    readonly hooksFor: (request: MachineRequest) => Promise<HookNames>;
    /** Runs after the last registration. Pulumi deletes last, and deletes nothing if there is a refusal. */
    readonly findRefusals: () => Promise<string[]>;
}

type Request = Messages.RegisterResourceRequest;
type Response = Messages.RegisterResourceResponse;

interface Monitor {
    registerResource: (request: Request, done: (error: unknown, response?: Response) => void) => unknown;
    signalAndWaitForShutdown: (request: unknown, done: () => unknown) => unknown;
}

/** Pulumi adds no message of its own for this exit code. */
const EXIT_AFTER_LOGGED_ERROR = 32;

const loadMessages = oncePerRun(() => loadSdkModule("proto/resource_pb") as typeof Messages);

/** By URN. */
export const registrations = oncePerRun(() => new Map<string, Registration>());
/** `steps`, by a machine's URN, resolve once Pulumi has finished with it. */
export const program = oncePerRun(() => ({ hasEnded: false, steps: new Map<string, Promise<void>>() }));

export function interceptRun(guards: Guards): void {
    const monitor = requireMembers<Monitor>(sdk.runtime.getMonitor() ?? {}, [
        "registerResource",
        "signalAndWaitForShutdown",
    ]);
    const [register, signal] = [monitor.registerResource.bind(monitor), monitor.signalAndWaitForShutdown.bind(monitor)];
    const recorded = registrations();
    let isAborted = false;
    /** The engine has not seen this machine's registration, so it would delete the machine. */
    let withheld: string | undefined;

    monitor.registerResource = (request, done) => {
        const isMachine = request.getCustom() && isMachineType(request.getType());
        const step: PromiseWithResolvers<void> = Promise.withResolvers();
        const send = (): unknown =>
            register(request, (error, response) => {
                if (response === undefined) isAborted = true;
                else if (isMachine || isNodeUrn(response.getUrn()))
                    recorded.set(response.getUrn(), toRegistration(request, response));
                step.resolve();
                done(error, response);
            });
        if (!isMachine) return send();
        program().steps.set(urnOf(request), step.promise);
        return addHooks(request, guards).then(send, (error: unknown) => {
            withheld = messageOf(error);
            done(error);
        });
    };

    // This request lets the engine begin its deletes. An inline program sends it even after an error.
    monitor.signalAndWaitForShutdown = async (request, done) => {
        program().hasEnded = true;
        const refusals = isAborted ? [] : await guards.findRefusals().catch((error: unknown) => [messageOf(error)]);
        if (withheld !== undefined) refusals.push(withheld);
        if (refusals.length === 0) return signal(request, done);
        for (const refusal of refusals) await sdk.log.error(refusal);
        if (!isInlineProgram()) process.exitCode = EXIT_AFTER_LOGGED_ERROR;
        return done();
    };
}

export function isInlineProgram(): boolean {
    const state = loadSdkModule("runtime/state") as object;
    return requireMembers<{ getLocalStore(): unknown }>(state, ["getLocalStore"]).getLocalStore() !== undefined;
}

export function readCommand(): PulumiCommand {
    const args = isInlineProgram()
        ? readArgumentsOfChild(sdk.getStack())
        : readArgumentsOfAncestor(process.env["PULUMI_NODEJS_ENGINE"] ?? "");
    return parsePulumiCommand(args, process.env);
}

/** Also finds the resources that another process has registered, such as the children of a packaged component. */
export async function findRegistration(urn: string): Promise<Registration | undefined> {
    if (registrations().has(urn)) return registrations().get(urn);
    const found = await findResource(urn);
    return found && { result: "succeeded", id: asString(found["id"]) ?? "", outputs: objectAt(found, "state") };
}

/** A hook's arguments hold secrets as outputs. */
export async function plainValues(values: RawObject = {}): Promise<RawObject> {
    const entries = Object.entries(values).map(async ([name, value]) => {
        const plain: unknown = sdk.Output.isInstance(value) ? await internalsOf(value).promise() : value;
        return [name, withoutSecretMarks(plain)] as const;
    });
    return Object.fromEntries(await Promise.all(entries));
}

async function addHooks(request: Request, { hooksFor }: Guards): Promise<void> {
    const names = await hooksFor({
        urn: urnOf(request),
        inputs: fieldsOf(request),
        isRetained: request.getRetainondelete() === true,
        deletesFirst: request.getDeletebeforereplace(),
        // A child inherits the aliases of its parent.
        mayBeRenamed: request.getAliasesList().length > 0 || parentTypesOf(request) !== "",
    });
    if (Object.keys(names).length === 0) return;
    const hooks = request.getHooks() ?? new (loadMessages().RegisterResourceRequest.ResourceHooksBinding)();
    if (names.beforeCreate) hooks.addBeforeCreate(names.beforeCreate);
    if (names.beforeDelete) hooks.addBeforeDelete(names.beforeDelete);
    if (names.beforeUpdate) hooks.addBeforeUpdate(names.beforeUpdate);
    if (names.afterUpdate) hooks.addAfterUpdate(names.afterUpdate);
    if (names.onError) hooks.addOnError(names.onError);
    request.setHooks(hooks);
}

function urnOf(request: Request): string {
    const type = parentTypesOf(request) + request.getType();
    return `urn:pulumi:${sdk.getStack()}::${sdk.getProject()}::${type}::${request.getName()}`;
}

function parentTypesOf(request: Request): string {
    const [, , types = ""] = request.getParent().split("::");
    return ["", sdk.runtime.rootPulumiStackTypeName].includes(types) ? "" : `${types}$`;
}

function toRegistration(request: Request, response: Response): Registration {
    const inputs = fieldsOf(request, ["host", "triggers"]);
    const links = listLinkInputs(request.getIgnorechangesList()).map((name) => {
        const sources = request.getPropertydependenciesMap().get(name)?.getUrnsList() ?? [];
        return [name, { value: inputs[name], sources }] as const;
    });
    return {
        result: resultOf(response),
        id: response.getId(),
        outputs: fieldsOf(response),
        isRetained: request.getRetainondelete() === true,
        links: Object.fromEntries(links),
    };
}

function resultOf(response: Response): Registration["result"] {
    if (response.getResult() !== loadMessages().Result.SUCCESS) return "failed";
    return response.getUnknown() ? "skipped" : "succeeded";
}

function fieldsOf(message: Request | Response, names?: readonly string[]): RawObject {
    const fields = message.getObject()?.getFieldsMap();
    const plain = names && Object.fromEntries(names.map((name) => [name, fields?.get(name)?.toJavaScript()]));
    return objectOrEmpty(withoutSecretMarks(plain ?? message.getObject()?.toJavaScript()));
}
