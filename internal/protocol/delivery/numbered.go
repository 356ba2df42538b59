package delivery

// IsInStep reports whether both ends count the same messages, and no resend is pending. It is lock-free.
func (c *ToClient) IsInStep() bool { return c.is(Numbered) }
