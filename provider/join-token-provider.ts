import { withoutDuplicateError } from "./basics/duplicate-error";
import { trackOperation } from "./basics/engine";
import type { JoinTokenInputs, JoinTokenState } from "./model/options/join-token";
import { parseOwner } from "./model/program/owner";
import type { RawObject } from "./model/raw-object";
import type { NodeProvider } from "./node-provider";
import type { Run } from "./run/run";

/** Loaded on first use, so that a program without tokens does not load SSH. */
const load = {
    preview: () => require("./join-token/preview") as typeof import("./join-token/preview"),
    issue: () => require("./join-token/issue") as typeof import("./join-token/issue"),
    revoke: () => require("./join-token/revoke") as typeof import("./join-token/revoke"),
};

// The casts are safe because Pulumi passes on what `check`, `create` and `update` returned.
const asInputs = (properties: RawObject): JoinTokenInputs => properties as unknown as JoinTokenInputs;
const asState = (properties: RawObject): JoinTokenState => properties as unknown as JoinTokenState;
const nameOf = ({ owner }: RawObject): string => parseOwner(String(owner)).name;

/** Creates the provider of `MkeJoinToken`. The resource's ID is the public part of the token. */
export function createJoinTokenProvider(run: Run): NodeProvider {
    const apply = async (action: () => Promise<JoinTokenState>): Promise<{ id: string; outs: RawObject }> => {
        const state = await trackOperation(action);
        run.joinTokens.applied.push(state);
        return { id: state.tokenId, outs: { ...state } };
    };
    return {
        check: (olds, news) => withoutDuplicateError(nameOf(news), () => load.preview().check(run, olds, news)),
        diff: (_id, olds, news) =>
            withoutDuplicateError(nameOf(news), () => load.preview().diff(run, asState(olds), asInputs(news))),
        create: (inputs) => apply(() => load.issue().create(run, inputs)),
        read: async (id, outs) => ({ id, props: { ...(await load.issue().refresh(run, asState(outs))) } }),
        update: (_id, olds, news) => apply(() => load.issue().update(run, asState(olds), asInputs(news))),
        delete: (_id, outs) =>
            withoutDuplicateError(nameOf(outs), () => trackOperation(() => load.revoke().revoke(run, asState(outs)))),
    };
}
