/** Manual edits of what a program declares. Each returns a function that undoes it. */
import assert from "node:assert/strict";
import { stringify } from "yaml";
import { withField } from "../../../../provider/model/settings/config-fields";
import type { Scene } from "../scene";
import { K0S_YAML } from "../settings";
import type { SimHost } from "../../sim";
import { readConfig } from "../../sim/k0s/node-config";

type Undo = () => void;

export function editFile({ files }: SimHost, path: string, edit: (text: string) => string): Undo {
    const original = files.text(path) ?? assert.fail(`${path} does not exist`);
    const mode = files.mode(path);
    files.write(path, edit(original), mode);
    return () => files.write(path, original, mode);
}

/** `name` is a dotted path. An undefined value deletes the field. */
export function editConfig(host: SimHost, name: string, value: unknown): Undo {
    return editFile(host, K0S_YAML, () =>
        stringify(withField({ ...readConfig(host, K0S_YAML) }, name.split("."), value)),
    );
}

export function editUnit(host: SimHost, edit: (text: string) => string): Undo {
    const unit = host.units.installed ?? assert.fail("k0s is not installed");
    const undo = editFile(host, unit.file, edit);
    unit.reload();
    return () => {
        undo();
        unit.reload();
    };
}

/** Joins c4 without the stack. */
export async function addUnmanagedController(scene: Scene): Promise<SimHost> {
    scene.sim.addJoinedNode("c4", "controller+worker", {
        spec: { network: { nodeLocalLoadBalancing: { enabled: true } } },
    });
    await scene.wait(60);
    return scene.sim.getHost("c4");
}
