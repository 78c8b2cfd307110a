/** Compares the provider's roster with what the engine, which knows its plan, really deletes. */
import type { Row } from "../../../provider/decide/inventory/roster";
import { memberIdToHex } from "../../../provider/model/cluster";
import type { RawObject } from "../../../provider/model/raw-object";
import { RESOURCES } from "../sim";
import type { SimWorld } from "../sim/model/world";

export class RosterOracle {
    /** The outputs of the resources whose delete has succeeded. */
    readonly deleted: RawObject[] = [];
    /** One row for each node and verdict. */
    private readonly rows = new Map<string, Row>();

    readonly record = (rows: readonly Row[]): void => {
        for (const row of rows) this.rows.set(`${row.fate} ${row.record.nodeName} ${row.record.memberId}`, row);
    };

    /** `overdue` has the outputs of the resources that outlast a successful run, and is empty after any other. */
    findViolations(world: SimWorld, overdue: readonly RawObject[]): string[] {
        return [...this.rows.values()].flatMap(({ record, stored, deleted, fate, reason }) => {
            const { nodeName, memberId, token = stored?.outputs["token"] } = record;
            const isNode = (outs: RawObject): boolean =>
                memberId === undefined
                    ? outs["nodeName"] === nodeName && outs["token"] === token
                    : outs["memberId"] === memberId;
            // The delete of a node that another resource has taken over changes nothing.
            const exists = (): boolean =>
                world.clusters.some(({ etcd, store }) =>
                    memberId === undefined
                        ? store.get(RESOURCES.nodes, nodeName) !== undefined
                        : etcd.members.some(({ id }) => memberIdToHex(id) === memberId),
                );
            if (fate === "stays" && this.deleted.some(isNode) && !exists())
                return `the run deleted ${nodeName}, which stays according to the roster: ${reason}`;
            if (fate === "leaves" && deleted === undefined && overdue.some(isNode))
                return `the run kept ${nodeName}, which leaves according to the roster`;
            return [];
        });
    }
}
