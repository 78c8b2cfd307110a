/** One expression of a label selector or a node selector. */
export interface Requirement {
    readonly key: string;
    readonly operator: string;
    readonly values: readonly string[];
}

export function meetsAll(labels: Readonly<Record<string, string>>, requirements: readonly Requirement[]): boolean {
    return requirements.every(({ key, operator, values }) => {
        const value = Object.hasOwn(labels, key) ? labels[key] : undefined;
        if (operator === "Gt") return Number(value) > Number(values[0]);
        if (operator === "Lt") return Number(value) < Number(values[0]);
        const matches = value !== undefined && (operator.endsWith("In") ? values.includes(value) : true);
        return operator === "NotIn" || operator === "DoesNotExist" ? !matches : matches;
    });
}
