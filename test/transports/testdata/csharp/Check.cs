using System;

namespace Trunkline.Tests
{
    /// <summary>Assertions. A failure ends the program with a stack trace.</summary>
    internal static class Check
    {
        public static void Equal<T>(T got, T want)
        {
            if (!Equals(got, want)) throw new InvalidOperationException($"got {got}, want {want}");
        }

        public static void Throws<T>(Action action) where T : Exception
        {
            try
            {
                action();
            }
            catch (T)
            {
                return;
            }
            throw new InvalidOperationException($"got no {typeof(T)}");
        }
    }
}
