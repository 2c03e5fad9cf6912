export const GO = {} as never;
