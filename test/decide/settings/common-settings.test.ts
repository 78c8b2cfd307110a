import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { commonSettings } from "../../../provider/decide/settings/common-settings";
import type { NodeSettings } from "../../../provider/model/host";

type Settings = Partial<NodeSettings>;
const api = (value: object): Settings => ({ k0sConfig: { spec: { api: value } } });
const flags = (...installFlags: string[]): Settings => ({ installFlags });
const profiles = (...workerProfiles: object[]): Settings => ({ k0sConfig: { spec: { workerProfiles } } });
const KEYS = "encryption-provider-config";

/** The old settings, the edited ones, and what they have in common. */
const ROWS: Readonly<Record<string, readonly [Settings, Settings, Settings]>> = {
    "keep the old value of a changed argument": [
        api({ extraArgs: { dropped: "1", changed: "a,b" } }),
        api({ extraArgs: { changed: "b", added: "1" } }),
        api({ extraArgs: { changed: "a,b" } }),
    ],
    "lack a name that is dropped from an argument's list": [
        api({ extraArgs: { "feature-gates": "A=true,B=true" }, rawArgs: ["--dropped", "1", "--changed", "1"] }),
        api({ extraArgs: { "feature-gates": "B=false,C=true" }, rawArgs: ["--changed=2"] }),
        api({ extraArgs: { "feature-gates": "B=true" }, rawArgs: ["--changed", "1"] }),
    ],
    "include a null that removes another tool's value": [
        {},
        api({ extraArgs: { foreign: null, added: "1" } }),
        api({ extraArgs: { foreign: null } }),
    ],
    "lack the dropped values of a worker profile, and a deleted profile": [
        profiles({ name: "a", values: { dropped: 1, changed: 1 } }),
        profiles({ name: "a", values: { changed: 2 } }, { name: "b", $patch: "delete" }, { name: "c" }),
        profiles({ name: "a", values: { changed: 1 } }, { name: "b", $patch: "delete" }),
    ],
    "keep an encryption that the edit only moves": [
        api({ rawArgs: [`--${KEYS}=/keys`] }),
        api({ extraArgs: { [KEYS]: "/keys" } }),
        api({ extraArgs: { [KEYS]: "/keys" } }),
    ],
    "lack dropped flags, also those of the kubelet": [
        flags("--debug", "--profile=a", "--kubelet-extra-args=--dropped='a b' --v=2"),
        flags("--profile=b", "--kubelet-extra-args=--v=3 --added=1", "--verbose"),
        flags("--profile=a", "--kubelet-extra-args=--v=2"),
    ],
};

describe("the settings that an upgrade's two versions have in common", () => {
    const complete = (settings: Settings): NodeSettings => ({ installFlags: [], taints: [], ...settings });
    for (const [title, [old, edited, expected]] of Object.entries(ROWS))
        it(title, () =>
            assert.deepEqual(
                commonSettings(complete(old), [complete(edited)], { environment: {} }),
                complete(expected),
            ),
        );
});
