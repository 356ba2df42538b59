package wire

// FeatureFindRooms allows the frame Hold after Registered. Only the node and a backend with a store add it to OurHello.
//
// The node lists up to MaxFindRooms rooms. The backend sends the list back, with the last epoch of each room in its store, or with 0
// for a room that is not there. A deleted room is there only if the node has listed it with the epoch 0. The backend stays silent if
// the store fails. An empty list gets no answer, and makes the backend check its store.
const FeatureFindRooms Features = 1 << 24

// MaxFindRooms limits the list of FeatureFindRooms.
const MaxFindRooms = 16
