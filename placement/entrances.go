package placement

// EntrancesLevel is the feature level from which a node decodes wire.JoinBody.RoomRules, and parses exclusive routes, which close /room/
// and /agent/ to the app's clients.
const EntrancesLevel = 4
