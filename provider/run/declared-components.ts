/** The program's components and groups, and which nodes belong to them. program.ts defines the terms. */
import { haveCommonAddress } from "../model/addresses";
import { nodeKindOf } from "../model/inputs";
import type { ListedHost, NodeIntent } from "../model/program/intent";
import { type DeclaredGroup, ownersOf } from "../model/program/manifest";
import { nodeKey } from "../model/program/owner";
import { containsUnknown, type RawObject } from "../model/raw-object";
import type { NodeOutputs } from "../state/outputs";
import type { DeclaredResources, NodeResourceId } from "./declared-resources";
import { findFormerComponent } from "./former-component";

/** A component resource (control plane or worker pool) as the current program declares it. */
export interface Component {
    /** A child resource's `owner` is this prefix followed by the child's key in `hosts`. */
    readonly prefix: string;
    readonly hosts: readonly ListedHost[];
    /** The component's removal settings (such as `drain`) and `cluster`, in the same format as a node's inputs. */
    readonly settings: RawObject;
    /** True if all new controllers join before the first old one leaves. */
    readonly joinsFirst: boolean;
    /** Undefined unless the program sets it explicitly. */
    readonly minControllers: number | undefined;
}

export class DeclaredComponents {
    private readonly groupsByKey = new Map<string, DeclaredGroup>();
    /** Indexed by prefix. `hostsJson` is kept so that the same host list is not parsed again for every child. */
    private readonly byPrefix = new Map<string, Component & { readonly hostsJson: string; clusterId?: unknown }>();

    constructor(private readonly resources: DeclaredResources) {}

    recordGroup(group: DeclaredGroup): void {
        this.groupsByKey.set(nodeKey(group.kind, group.prefix), group);
    }

    /** Records the component as the `intent` of a child describes it. Returns its hosts, unless they were already known. */
    record(prefix: string, intent: NodeIntent, cluster: unknown): readonly ListedHost[] {
        const { hosts: hostsJson, settings, joinsFirst = false, minControllers } = intent;
        if (hostsJson === undefined || containsUnknown(hostsJson)) return [];
        const existing = this.byPrefix.get(prefix);
        const hosts = existing?.hostsJson === hostsJson ? existing.hosts : (JSON.parse(hostsJson) as ListedHost[]);
        this.byPrefix.set(prefix, {
            prefix,
            hostsJson,
            hosts,
            joinsFirst,
            clusterId: existing?.clusterId,
            minControllers,
            settings: { ...settings, cluster },
        });
        return hosts === existing?.hosts ? [] : hosts;
    }

    recordClusterId(prefix: string | undefined, clusterId: string | undefined): void {
        const component = this.byPrefix.get(prefix ?? "");
        if (component !== undefined) component.clusterId = clusterId;
    }

    groups(): DeclaredGroup[] {
        return [...this.groupsByKey.values()];
    }

    find(prefix = ""): Component | undefined {
        return this.byPrefix.get(prefix);
    }

    /** If the user has removed this stored node from a component's `hosts`, returns that component. */
    findThatDropped(node: NodeOutputs): Component | undefined {
        if (this.resources.isDeclared(node)) return undefined;
        return findFormerComponent(node, [...this.byPrefix.values()], () =>
            haveCommonAddress([node.host], this.resources.hosts()),
        );
    }

    /**
     * Guesses which hosts of a control plane this run will process, without reading the CLI's `--target`. With
     * hosts c1, c2 and c3, the resources c2 and c3 depend on c1, so a full run checks c1 first. If c1 has been checked,
     * all hosts are returned. Otherwise the run must be targeted, and only the checked hosts are returned.
     */
    hostsInRun({ prefix, hosts }: Component): string[] {
        const checked = hosts.filter(({ key }) => this.resources.isChecked("controller", prefix + key));
        const isFullRun = checked[0] === hosts[0];
        return (isFullRun ? hosts : checked).flatMap(({ host }) => host ?? []);
    }

    /** True if the engine has checked every node of this node's component. */
    isFullyChecked(node: NodeResourceId): boolean {
        const group = this.groupsByKey.get(nodeKey(nodeKindOf(node.role), this.resources.resourceOf(node)?.component));
        return group !== undefined && ownersOf(group).every((owner) => this.resources.isChecked(group.kind, owner));
    }
}
