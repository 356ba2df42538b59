package delivery

// IsInStep reports whether the backend and the client agree on the numbers of the messages to that client, with no resend pending.
// It is lock-free.
func (c *ToClient) IsInStep() bool { return c.is(Numbered) }
