export function examplesIn(path: string | URL): { title: string; program: string; output: string }[];
