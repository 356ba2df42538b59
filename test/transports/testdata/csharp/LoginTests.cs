using System;
using System.Text;

namespace Trunkline.Tests
{
    internal static class LoginTests
    {
        public static void Run()
        {
            Check.Equal(UserIn(@"{""type"":""anonymous"",""id"":""guest1"",""name"":""sub""}"), "guest1");
            Check.Equal(UserIn(@"{""data"":{""sub"":""x"",""text"":""}\""""},""aud"":[""a""],""sub"":""Änn ?>\u00e9"",""id"":""y""}"), "Änn ?>é");
            Check.Equal(UserIn(@"{""data"":{""id"":""x""}}"), "");
            foreach (var malformed in new[] { "", "token", "a.b.c", "a.!!!!.c" }) Check.Equal(Login.UserOf(malformed), "");
        }

        private static string UserIn(string claims)
        {
            var payload = Convert.ToBase64String(Encoding.UTF8.GetBytes(claims)).TrimEnd('=').Replace('+', '-').Replace('/', '_');
            return Login.UserOf($"head.{payload}.signature");
        }
    }
}
