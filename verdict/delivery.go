package verdict

// Effects is a sample of bench inbox and bench sustained that is exact: the committed effects
// per distinct accepted message. Any value other than 1 is a lost or duplicated effect.
const Effects = "effects/msg"
